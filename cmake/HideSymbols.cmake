# SPDX-License-Identifier: MIT OR Apache-2.0
# Makes a static library whose symbols no program or plugin exports, from objects that were compiled
# for ordinary ones. A second compilation would not do: it leaves the standard templates visible.
#   cmake -DOUTPUT=libNAME.a -DOBJECTS=... -DAR=ar -DLINK="c++;FLAGS..." -P HideSymbols.cmake
#
# GNU ld hides what it takes from an excluded library, also in a relocatable link. Each object stays
# a member of its own, so that a program can take the same objects from libvarve.a instead.
set(work "${OUTPUT}.objects")
file(REMOVE_RECURSE "${work}" "${OUTPUT}")
file(MAKE_DIRECTORY "${work}")
set(members "")
foreach(object ${OBJECTS})
  list(LENGTH members number)
  set(member "${work}/${number}.o")
  execute_process(COMMAND "${AR}" qcD "${work}/${number}.a" "${object}" COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND ${LINK} -fuse-ld=bfd -r -nostdlib -o "${member}"
                          -Wl,--exclude-libs=ALL,--whole-archive "${work}/${number}.a"
                  RESULT_VARIABLE failed ERROR_VARIABLE reason)
  if(failed)
    set(warning "A plugin that links ${OUTPUT} will export its symbols: ${reason}")
    file(COPY_FILE "${object}" "${member}")
  endif()
  list(APPEND members "${member}")
endforeach()
if(DEFINED warning)
  message(WARNING "${warning}")
endif()
execute_process(COMMAND "${AR}" qcsD "${OUTPUT}" ${members} COMMAND_ERROR_IS_FATAL ANY)
file(REMOVE_RECURSE "${work}")
