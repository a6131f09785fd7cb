import { availableParallelism } from 'node:os'
import { diskFileSystem } from '../../storage/index.ts'
import { type Finding, isAtLeast } from '../finding.ts'
import { THREADS_FROM_BYTES } from '../parallel/chunks.ts'
import type { BucketChecks } from '../verify/bucket.ts'
import { bytesToVerify } from '../verify/plan.ts'
import { verify as verifyInThisThread, type VerifyTotals } from '../verify/run.ts'
import { verifyInThreads } from '../verify/threads.ts'
import { checkChoice, type OperationOptions, pathsOf, walkToEnd } from './operation.ts'

export interface VerifyOptions extends OperationOptions {
  /** Decompress and decode every record too. */
  readonly deep?: boolean | undefined
  /** The lowest severity that makes `ok` false; `error` by default. */
  readonly failOn?: 'error' | 'warning' | undefined
  /** By default one for each core from 2 GiB, or from 64 MiB with `deep`, and else 1. */
  readonly threads?: number | undefined
  /**
   * Takes the findings in place of the result. The walk waits for a promise that it returns.
   * @internal
   */
  readonly takeFinding?: (finding: Finding) => Promise<void> | undefined
  /**
   * For the buckets and archives that the command line has mounted.
   * @internal
   */
  readonly buckets?: BucketChecks | undefined
}

export interface VerifyResult extends VerifyTotals {
  /** Nothing was found that is as severe as `failOn`. */
  readonly ok: boolean
  readonly seconds: number
  readonly findings: readonly Finding[]
}

/**
 * Checks log directories, partition directories or single files, and changes nothing. Damage is a finding, and no error.
 * Rejects with NotAPartitionError for a path that is none of these.
 */
export async function verify(
  path: string | readonly string[],
  options: VerifyOptions = {},
): Promise<VerifyResult> {
  const paths = pathsOf(path)
  const { deep = false, failOn = 'error', takeFinding, buckets } = options
  checkChoice('failOn', failOn, ['error', 'warning'])
  const findings: Finding[] = []
  let ok = true
  let taken: Promise<void> | undefined
  const onFinding = (found: Finding): void => {
    const finding = buckets?.shown(found) ?? found
    if (isAtLeast(finding.severity, failOn)) ok = false
    if (takeFinding === undefined) findings.push(finding)
    else taken = takeFinding(finding) ?? taken
  }
  const startedAt = performance.now()
  const totalBytes = bytesToVerify(diskFileSystem, paths)
  const isLarge = totalBytes >= THREADS_FROM_BYTES[deep ? 'deep' : 'plain']
  const { threads = isLarge ? availableParallelism() : 1 } = options
  const walk =
    threads > 1
      ? verifyInThreads(paths, { deep, onFinding, threads })
      : verifyInThisThread(paths, { fileSystem: diskFileSystem, deep, onFinding })
  const totals = await walkToEnd(walk, { ...options, totalBytes, ready: () => taken })
  if (buckets !== undefined) {
    await walkToEnd(buckets.verify({ deep, onFinding }), {
      signal: options.signal,
      totalBytes,
      ready: () => taken,
    })
  }
  return { ok, ...totals, seconds: Math.round(performance.now() - startedAt) / 1000, findings }
}
