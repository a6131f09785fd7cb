/**
 * Keeps `verify` from reporting the intermediate states of a running writer as damage, such as a
 * segment whose files are half renamed.
 */
import { basename, join, resolve } from 'node:path'
import {
  type Cure,
  type FindingCode,
  type FindingPlace,
  FindingReporter,
} from '../../sources/finding.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  logDirOf,
  DELETED_SUFFIX,
  type FileSystem,
  hasLiveWriter,
  logFileName,
  segmentBases,
  SWAP_SUFFIX,
  timeIndexFileName,
} from '../../storage/index.ts'
import { isPreallocated } from '../../sources/losses/preallocated.ts'

/** Tests whether a finding matches the state that a writer leaves between two of its steps. */
type StepTest = (place: FindingPlace, fs: FileSystem, dir: string) => boolean

const activeBaseOf = (fs: FileSystem, dir: string): bigint => segmentBases(fs, dir).at(-1) ?? 0n

const always: StepTest = () => true
const isAtLogEnd: StepTest = ({ offset }, fs, dir) =>
  offset === segmentEndOf(fs, dir, activeBaseOf(fs, dir))?.nextOffset

/**
 * The findings that a running writer causes for a moment, each with a test for the state of the
 * files at that moment.
 */
const TRANSIENT_FINDINGS: Readonly<Partial<Record<FindingCode, StepTest>>> = {
  // The files of a segment are renamed one by one, and its `.log` file goes first.
  'N4-unfinished-swap': always,
  'I1-orphan-index': ({ offset = 0n }, fs, dir) =>
    fs.exists(join(dir, logFileName(offset, DELETED_SUFFIX))),
  // The first append to a segment creates the time index after it has written its batch.
  'I1-index-missing': ({ file }, fs, dir) =>
    fs.exists(file + SWAP_SUFFIX) || basename(file) === timeIndexFileName(activeBaseOf(fs, dir)),
  // A roll creates a segment before its snapshot, and a truncation removes the snapshot first.
  'S5-snapshot-missing': always,
  // A preallocated segment ends in zeros until a roll trims it.
  'L1-zero-tail': ({ file }, fs, dir) => isPreallocated({ fs, dir }, basename(file)),
  // A snapshot is written in place, so the one at the log end may be incomplete.
  'S1-snapshot-format': isAtLogEnd,
  'S1-snapshot-crc': isAtLogEnd,
  // A truncation removes the segments before their epochs, and in Kafka before their snapshots.
  'S2-beyond-log-end': always,
  'E2-start-beyond-end': always,
}

export function isBeingWritten(fs: FileSystem, partitionDir: string): boolean {
  const dir = resolve(partitionDir)
  return hasLiveWriter(fs, dir, logDirOf(fs, dir))
}

/**
 * A reporter that passes on the findings of a partition, except those that only show a running
 * writer between two steps of its work. Looking a second time would not be enough, because a slow
 * disk can keep the writer there for longer. Without a running writer nobody takes the next step,
 * so the same findings are reported.
 */
export class LiveWriterFilter extends FindingReporter {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #reporter: FindingReporter
  #isLive: boolean | undefined

  constructor(fs: FileSystem, dir: string, reporter: FindingReporter) {
    super(() => undefined)
    this.#fs = fs
    this.#dir = dir
    this.#reporter = reporter
  }

  override report(
    code: FindingCode,
    place: FindingPlace,
    message: string,
    cure?: Cure | string,
  ): void {
    const stepTest = TRANSIENT_FINDINGS[code]
    const isLive = (): boolean => (this.#isLive ??= isBeingWritten(this.#fs, this.#dir))
    if (stepTest !== undefined && isLive() && stepTest(place, this.#fs, this.#dir)) return
    this.#reporter.report(code, place, message, cure)
  }
}
