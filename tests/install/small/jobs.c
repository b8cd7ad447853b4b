/* SPDX-License-Identifier: MIT OR Apache-2.0
 * Creates a job store and opens it again. */
#include <stdio.h>
#include <varve/tay_jobs.h>

int main(void) {
  varve_job_store* store = NULL;
  if (varve_job_store_create("jobs", NULL, &store, NULL)) {
    return 1;
  }
  varve_job_store_close(store);
  if (varve_job_store_open("jobs", NULL, &store, NULL)) {
    return 1;
  }
  varve_job_store_close(store);
  puts("hello");
  return 0;
}
