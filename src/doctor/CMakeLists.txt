# hf_check_guards(). It connects with the drivers of the stores, so it knows the databases whose stores are built.
hf_embed_texts(doctor postgresql/checks.sql postgresql/trials.sql mysql/checks.sql mysql/trials.sql sqlite/checks.sql
               sqlite/trials.sql)
target_sources(holdfast_objects PRIVATE doctor.c shared/definitions.c shared/exam.c shared/grant.c shared/server.c
               shared/trial.c)
if(MARIADB_FOUND)
  target_sources(holdfast_objects PRIVATE mysql/accounts.c)
endif()

set(dialects postgresql mysql sqlite)
set(libraries POSTGRES MARIADB SQLITE)
set(built "")
foreach(dialect library IN ZIP_LISTS dialects libraries)
  if(${library}_FOUND)
    target_sources(holdfast_objects PRIVATE ${dialect}/${dialect}.c)
    string(APPEND built "&hf__${dialect}_doctor,")
  endif()
endforeach()
set_property(SOURCE doctor.c TARGET_DIRECTORY holdfast_objects APPEND PROPERTY COMPILE_DEFINITIONS "HF_DOCTORS=${built}")
