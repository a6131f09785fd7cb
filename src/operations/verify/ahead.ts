/**
 * Lets worker threads verify whole partitions ahead of the main walk of `verify`
 * (operations/verify/run.ts). The main walk takes their results in its own order, so the findings
 * are the same with any number of threads.
 */
import assert from 'node:assert/strict'
import type { Task } from '../../base/platform/work-ahead.ts'
import { FindingReporter, isAtLeast, type FindingWithCure } from '../../sources/finding.ts'
import { walkToEndSync } from '../../sources/operation.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { diskFileSystem } from '../../storage/index.ts'
import {
  type PartitionReport,
  type PartitionTask,
  type SegmentsAhead,
  verifyPartition,
} from './partition.ts'

/** A rough estimate of the memory that one finding takes, with its message and its remedy. */
const FINDING_BYTES = 1500

/**
 * The totals of a verified partition and all its findings in order. It is plain data, so that a
 * worker can send it.
 */
export interface VerifiedPartition {
  readonly report: PartitionReport
  readonly findings: readonly FindingWithCure[]
}

/**
 * Returns a key that lists the code and place of every warning and error, or undefined if there is
 * none. Two walks that found the same faults have the same key.
 */
export function faultKeyOf({ findings }: VerifiedPartition): string | undefined {
  const wrong = findings
    .map(({ finding }) => finding)
    .filter(({ severity }) => isAtLeast(severity, 'warning'))
  return wrong.length === 0
    ? undefined
    : wrong.map(({ code, file, position }) => `${code} ${file} ${position}`).join()
}

/** The results that worker threads have computed before the main walk needs them. */
export interface VerifyAhead extends SegmentsAhead {
  /**
   * Waits for a worker's result for a partition, and yields its progress in bytes meanwhile.
   * Returns undefined if the main walk must verify the partition itself.
   */
  partition(dir: string): Generator<number, VerifiedPartition | undefined, void>
}

/**
 * Returns the task with which a worker verifies the partition at an index. The task has no result
 * if a broker has changed the partition meanwhile, which leaves it to the main walk.
 */
export function partitionChecker(partitions: readonly PartitionTask[]): Task<VerifiedPartition> {
  return (index, onProgress) => {
    const task = partitions[index]
    assert(task !== undefined)
    const listing = new PartitionListing(diskFileSystem, task.dir)
    const findings: FindingWithCure[] = []
    const reporter = new FindingReporter((finding, cure) => findings.push({ finding, cure }))
    const report = walkToEndSync(verifyPartition(listing, task, reporter), onProgress)
    const outcome = { report, findings }
    const isOutdated = faultKeyOf(outcome) === undefined ? listing.isOutdated : listing.hasChanged()
    return { result: isOutdated ? undefined : outcome, bytes: findings.length * FINDING_BYTES }
  }
}
