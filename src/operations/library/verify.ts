import type { Finding } from '../../sources/finding.ts'
import type { BucketChecks } from '../verify/bucket.ts'
import { type VerifyResult, verifySource, type VerifySourceOptions } from '../verify/source.ts'
import { checkChoice } from './options.ts'
import { type ReadingOptions, withSource } from './source.ts'

export interface VerifyOptions extends ReadingOptions, VerifySourceOptions {
  /**
   * Takes the findings in place of the result. The walk waits for a promise that it returns.
   * @deprecated It stays because the declarations of a release had it.
   */
  readonly takeFinding?: (finding: Finding) => Promise<void> | undefined
  /**
   * Takes the place of the checks of buckets.
   * @deprecated It stays because the declarations of a release had it.
   */
  readonly buckets?: BucketChecks | undefined
}

/**
 * Checks log directories, partition directories or single files, and changes nothing. Damage is a finding, and no error.
 * Rejects with NotAPartitionError for a path that is none of these.
 */
export async function verify(
  path: string | readonly string[],
  options: VerifyOptions = {},
): Promise<VerifyResult> {
  checkChoice('failOn', options.failOn, ['error', 'warning'])
  const findings: Finding[] = []
  const { takeFinding = (finding) => void findings.push(finding) } = options
  const totals = await withSource(
    { name: 'verify', path, options, onDamage: () => undefined },
    (source) => verifySource(source, options, takeFinding, options.buckets),
  )
  return { ...totals, findings }
}
