# Stops the build unless the compiler is GCC 16, or another one that has the parts of C23 that the code uses.
block()
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  if(CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_C_COMPILER_VERSION VERSION_LESS 16)
    set(is_recent OFF)
  elseif(CMAKE_C_COMPILER_ID STREQUAL GNU)
    set(is_recent ON)
  else()
    try_compile(is_recent SOURCE_FROM_CONTENT c23.c [[
      #include <stdckdint.h>
      enum size : unsigned char { ONE = 1 };
      constexpr int one = ONE;
      const char text[] = {
      #embed __FILE__ limit(1)
      };]] NO_CACHE)
  endif()
  if(NOT is_recent)
    message(FATAL_ERROR "Holdfast needs GCC 16 or Clang 22, but ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_ID} "
                        "${CMAKE_C_COMPILER_VERSION}. Install one, and put it on the PATH as cc or name it in CC. "
                        "Then remove ${CMAKE_BINARY_DIR}, which remembers the compiler. ${HF_TOOLCHAIN_HINT}")
  endif()
endblock()
