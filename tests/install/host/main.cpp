// SPDX-License-Identifier: MIT OR Apache-2.0
extern "C" int run_outbox();

int main() { return run_outbox(); }
