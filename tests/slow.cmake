# SPDX-License-Identifier: MIT OR Apache-2.0
# The tests that take seconds each. A full run starts them first; `scripts/test --quick` omits them.
string(JOIN "|" varve_slow_tests
  "^aged" "^engines" "^life.*(EveryReader|Rules)" "^oracle" "^remote" "^exports" "\\.on_nfs$"
  "^docs.(cookbook|examples)" "^python.(options|queries|tables)" "^repair.(drill|service)"
  "^queue.(calls|lifespan|server|tasks|waits)"
  "^record.(endurance|history|refetch|unattended)" "^cli.Repair" "KilledExport"
  "AddressSpaceLimit" "WriterWithoutMemory" "/Interleaving" "/LiveStore" "BusyStores" "EveryBit"
  "EveryFailingCall" "FlushInterruption" "ManySmallAllocations" "EqualWordsAreLinear"
  "ArenaCompaction(Live|Memory|.AChain)" "JssNextWriter" "ShowsAsCurrent" "RecordMonth"
  "RandomFill" "RemoteEconomy" "UnknownEntries/arena" "PushdownNever")

# Gives the tests that follow the labels `folders`, and the slow ones also the label `slow`.
function(varve_label folders)
  set(slow ${ARGN})
  list(FILTER slow INCLUDE REGEX "${varve_slow_tests}")
  if(ARGN)
    set_tests_properties(${ARGN} PROPERTIES LABELS "${folders}")
  endif()
  if(slow)
    set_tests_properties(${slow} PROPERTIES LABELS "slow;${folders}" COST 10)
  endif()
endfunction()
