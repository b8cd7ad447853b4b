# SPDX-License-Identifier: MIT OR Apache-2.0
varve_module(kladde_document HOTTEST
  FOLDERS codec read state write document
  USES base io model engine_files detect kladde_types)

# A document matches its types once, when it opens.
varve_module(kladde_types WARM
  FOLDERS payload document/types
  USES base io model base_sha256 detect kladde_document)

varve_module(kladde HOTTEST
  FOLDERS . commands
  USES base io model engine engine_files base_json kladde_document kladde_types kladde_admin)

varve_module(kladde_admin COLD
  FOLDERS admin
  USES base io model engine engine_files engine_repair kladde_document kladde_types kladde)
