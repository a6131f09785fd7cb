import { basename, join, resolve } from 'node:path'
import {
  type Cure,
  type FindingCode,
  type FindingPlace,
  FindingReporter,
} from '../../sources/finding.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import {
  dataRootOf,
  DELETED_SUFFIX,
  type FileSystem,
  hasLiveWriter,
  logFileName,
  segmentBases,
  SWAP_SUFFIX,
  timeIndexFileName,
} from '../../storage/index.ts'
import { isPreallocated } from '../../sources/losses/preallocated.ts'

type StepTest = (place: FindingPlace, fs: FileSystem, dir: string) => boolean

const activeBaseOf = (fs: FileSystem, dir: string): bigint => segmentBases(fs, dir).at(-1) ?? 0n

const always: StepTest = () => true
const isAtLogEnd: StepTest = ({ offset }, fs, dir) =>
  offset === segmentEndOf(fs, dir, activeBaseOf(fs, dir))?.nextOffset

/** The warnings that a writer causes in passing, each with the files that it leaves then. */
const STEPS: Readonly<Partial<Record<FindingCode, StepTest>>> = {
  // The files of a segment are renamed one by one, and its log goes first.
  'N4-unfinished-swap': always,
  'I1-orphan-index': ({ offset = 0n }, fs, dir) =>
    fs.exists(join(dir, logFileName(offset, DELETED_SUFFIX))),
  // The first append to a segment creates the time index after it has written its batch.
  'I1-index-missing': ({ file }, fs, dir) =>
    fs.exists(file + SWAP_SUFFIX) || basename(file) === timeIndexFileName(activeBaseOf(fs, dir)),
  // A roll creates a segment before its snapshot, and a truncation removes the snapshot first.
  'S5-snapshot-missing': always,
  // A roll trims a preallocated segment.
  'L1-zero-tail': ({ file }, fs, dir) => isPreallocated({ fs, dir }, basename(file)),
  // A snapshot is written in place.
  'S1-snapshot-format': isAtLogEnd,
  'S1-snapshot-crc': isAtLogEnd,
  // A truncation removes the segments before their epochs, and in Kafka before their snapshots.
  'S2-beyond-log-end': always,
  'E2-start-beyond-end': always,
}

export function isBeingWritten(fs: FileSystem, partitionDir: string): boolean {
  const dir = resolve(partitionDir)
  return hasLiveWriter(fs, dir, dataRootOf(fs, dir))
}

/**
 * Passes on the findings of a partition, except those that only show a running writer between two
 * steps of its work. A slow disk can keep it there for longer than `verify` takes to look twice.
 * Without a writer nobody takes the next step, so the same findings count.
 */
export class BesideWriter extends FindingReporter {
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
    const isStep = STEPS[code]
    const isLive = (): boolean => (this.#isLive ??= isBeingWritten(this.#fs, this.#dir))
    if (isStep !== undefined && isLive() && isStep(place, this.#fs, this.#dir)) return
    this.#reporter.report(code, place, message, cure)
  }
}
