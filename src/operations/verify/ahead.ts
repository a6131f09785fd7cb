import assert from 'node:assert/strict'
import type { Task } from '../../base/platform/work-ahead.ts'
import { FindingReporter, isAtLeast, type UnprovenFinding } from '../../sources/finding.ts'
import { resultOf } from '../../sources/operation.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { diskFileSystem } from '../../storage/index.ts'
import {
  type PartitionReport,
  type PartitionTask,
  type SegmentsAhead,
  verifyPartition,
} from './partition.ts'

/** About the memory that a finding takes, with its message and its cure. */
const FINDING_BYTES = 1500

/** The totals of a partition and everything that was found in it, in order: plain data that threads can hand over. */
export interface PartitionOutcome {
  readonly report: PartitionReport
  readonly findings: readonly UnprovenFinding[]
}

/** Where a walk has found something wrong; undefined if nowhere. */
export function faultOf({ findings }: PartitionOutcome): string | undefined {
  const wrong = findings
    .map(({ finding }) => finding)
    .filter(({ severity }) => isAtLeast(severity, 'warning'))
  return wrong.length === 0
    ? undefined
    : wrong.map(({ code, file, position }) => `${code} ${file} ${position}`).join()
}

/** What other threads know before the walk gets there. */
export interface VerifyAhead extends SegmentsAhead {
  /** Yields while a worker has the partition. Returns undefined if the walk has to do it itself. */
  partition(dir: string): Generator<number, PartitionOutcome | undefined, void>
}

/** The task of a worker. It leaves a partition to the walk if a broker has changed it meanwhile. */
export function partitionChecker(partitions: readonly PartitionTask[]): Task<PartitionOutcome> {
  return (index, onProgress) => {
    const task = partitions[index]
    assert(task !== undefined)
    const listing = new PartitionListing(diskFileSystem, task.dir)
    const findings: UnprovenFinding[] = []
    const reporter = new FindingReporter((finding, cure) => findings.push({ finding, cure }))
    const report = resultOf(verifyPartition(listing, task, reporter), onProgress)
    const outcome = { report, findings }
    const isOutdated = faultOf(outcome) === undefined ? listing.isOutdated : listing.hasChanged()
    return { result: isOutdated ? undefined : outcome, bytes: findings.length * FINDING_BYTES }
  }
}
