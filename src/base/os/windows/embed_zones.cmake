# Writes the table of zone_table.h, with each zone and each link that the file tzdata.zi of a folder lists.
#
#   cmake -DFOLDER=/usr/share/zoneinfo -DOUT=zone_table.c -P embed_zones.cmake
file(STRINGS ${FOLDER}/tzdata.zi lines REGEX "^[ZL] ")
set(text "#include \"base/os/windows/zone_table.h\"\n")
set(rows "")
foreach(line IN LISTS lines)
  string(REGEX REPLACE "^(Z|L [^ ]+) ([^ ]+).*" "\\2" name "${line}")
  # Names with the same bytes share one array.
  file(SHA1 ${FOLDER}/${name} hash)
  if(NOT seen_${hash})
    set(seen_${hash} ON)
    string(APPEND text "static const unsigned char zone_${hash}[] = {\n#embed \"${FOLDER}/${name}\"\n};\n")
  endif()
  string(APPEND rows "{\"${name}\", zone_${hash}, sizeof zone_${hash}},\n")
endforeach()
file(WRITE ${OUT} "${text}const hf__zone_file hf__zone_files[] = {\n${rows}{NULL}};\n")
