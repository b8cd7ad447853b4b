# SPDX-License-Identifier: MIT OR Apache-2.0
# Labels, order and size of the slow tests. A pattern may have at most nine groups.

# The tests that take seconds each. A full run starts them first; `scripts/test --quick` omits them.
string(JOIN "|" varve_slow_tests
  "^aged" "^engines" "^life.*(EveryReader|Rules|FeedLife.Keeps)" "^oracle" "^remote" "^exports"
  "\\.on_nfs$" "postgres_life" "^docs.(check_pages|cookbook|examples|services_test)"
  "^python.(lookups|meaning|options|package|pages|queries|shortcuts|tables)"
  "^repair.(command|drill|nightly|replaced_store|service|single_damage)"
  "^queue.(access|calls|http|lifespan|loop|machines|remote|server|tasks|waits|wheel|workers)"
  "^record.(endurance|failover|history|record|refetch|unattended)" "^cli.Repair" "KilledExport"
  "^kladde.compile_" "^compile_fail.old_standard" "^store.Pruning.*/arena"
  "AddressSpaceLimit" "WriterWithoutMemory" "/Interleaving" "/LiveStore" "BusyStores" "EveryBit"
  "EveryFailingCall" "FlushInterruption" "ManySmallAllocations" "EqualWordsAreLinear"
  "ArenaCompaction(Live|Memory|.AChain)" "JssNextWriter" "ShowsAsCurrent" "RecordMonth"
  "RandomFill" "RemoteEconomy" "UnknownEntries/arena" "PushdownNever" "ArenaOutbox.EveryCrash"
  "PlainLogCrashes" "^compile_fail.strict_host" "^install" "^jss.references"
  "^python.(complete|engines|scratch)" "^queue.restarts" "^queue.discards" "^repair.(busy|cloned)_backup"
  "^feed.labels"
  "^feed.deployment" "ARunThatIsOvertakenNever" "UnprovenPages" "LargeRecords.Survive")

# Of those, the ones that take 20 seconds or more at their default size. They start before the rest.
string(JOIN "|" varve_slowest_tests
  "^aged" "^docs.examples" "^exports.(changes|postgres)" "^oracle"
  "^python.(lookups|options|queries|shortcuts|tables)" "^queue.(calls|tasks|waits|workers)"
  "^record.(history|record|refetch|unattended)"
  "^repair.(command|replaced_store|service)")

# The tests with two sizes have the label `scaled`. ctest runs the small size, or the full one if
# VARVE_TEST_FULL=1. These read that variable themselves:
string(JOIN "|" varve_self_scaling_tests
  "^aged" "^life.*(EveryReader|Rules|FeedLife.Keeps)"
  "^life.(LogLife.KeepsThem|ListingLife.Undoes)"
  "postgres_life" "^python.(lookups|meaning|options|package|pages|queries|shortcuts)$"
  "^record.(refetch|unattended)$" "^exports.changes$" "^oracle"
  "^repair.(command|drill|nightly.*|replaced_store|service|single_damage)$"
  "^feed.lexicon_history.tangled$"
  "^python.engines$" "^repair.busy_backup$" "^kladde.compile_lossy_types$" "^compile_fail.old_standard$")

# These C++ tests use `scaled()` or `small_run()` of support.hpp, and get VARVE_TEST_SMALL=1.
string(JOIN "|" varve_shrunk_tests
  "^arena.Arena(Crashes.EveryOne|Outbox.EveryCrash|Outbox.MatchesAModel|ShortSegments.MatchAModel)"
  "^arena.ArenaCompaction(.AChain|Crashes.EveryFailingCall|Live.NothingAcknowledged)"
  "^arena.(ProveRun.StopsInFront|TailScan.EqualWordsAreLinear|PlainLogCrashes|ArenaBatchCrashes)"
  "^cli.*(KilledExport|InterruptedExport|KilledSqliteExport|SqliteExportOnAFullDisk)"
  "^cli.All/ReplacingCommand.SurvivesAKill"
  "^damage.*(/Interleaving|/LiveStore.NoLook|/RandomFill)"
  "^jss.Jss(Crashes.EveryFailingCall|EveryBit.IsNoticed|Get.ShowsAsCurrent|NextWriter.LosesNoth)"
  "^jss.BloomPartitions.Remainders" "^jss.JssLive.TheProgramEnds"
  "^kladde.(DifferentialFold|FailingSync.AnyFailingCall|KladdeEveryBit)"
  "^kladde.FlushInterruption.AnySubset" "^kladde.FlushInterruption.ManyScripts"
  "^kladde.Document.*EveryCrashAndFailingCall" "^kladde.DocumentSave.RandomEdits"
  "^tay.NewerData.IsFoundBeforeAndAfter"
  "^process.All/AddressSpaceLimit" "^process.All/WriterWithoutMemory"
  "FailedCallOfARepair" "^store.Formats/Preserve.UnknownEntries"
  "^store.Pruning.AFailedCheckKeepsTheBackup"
  "^tay.(Bits.OfEachFile|Crashes.*EveryFailingCall|LiveCompaction.SurvivesEveryCrash)")

function(varve_select result pattern)
  list(FILTER ARGN INCLUDE REGEX "${pattern}")
  set(${result} "${ARGN}" PARENT_SCOPE)
endfunction()

function(varve_set_test_property tests name value)
  if(tests)
    set_tests_properties(${tests} PROPERTIES ${name} "${value}")
  endif()
endfunction()

# Gives the tests that follow the labels `folders`, and the properties of the lists above. It runs
# for scripts when CMake configures, and for C++ tests when ctest starts.
function(varve_label folders)
  varve_select(slow "${varve_slow_tests}" ${ARGN})
  varve_select(slowest "${varve_slowest_tests}" ${ARGN})
  varve_select(self_scaling "${varve_self_scaling_tests}" ${ARGN})
  varve_select(shrunk "${varve_shrunk_tests}" ${ARGN})
  set(scaled ${self_scaling} ${shrunk})
  varve_select(slow_and_scaled "${varve_slow_tests}" ${scaled})

  # CMake replaces a test's labels, and ctest adds to them, so each call names all of them.
  varve_set_test_property("${ARGN}" LABELS "${folders}")
  varve_set_test_property("${slow}" LABELS "slow;${folders}")
  varve_set_test_property("${scaled}" LABELS "scaled;${folders}")
  varve_set_test_property("${slow_and_scaled}" LABELS "slow;scaled;${folders}")

  varve_set_test_property("${slow}" COST 10)
  varve_set_test_property("${slowest}" COST 30)
  if("$ENV{VARVE_TEST_FULL}" MATCHES "^0?$")
    varve_set_test_property("${shrunk}" ENVIRONMENT VARVE_TEST_SMALL=1)
  endif()
endfunction()
