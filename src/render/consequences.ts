import { dirname, join } from 'node:path'
import type { Finding, FindingCode } from '../sources/finding.ts'

/**
 * The warnings about files that still describe a part of the log that is damaged or lost. The
 * repair of that part settles them too.
 *
 * @param damagedEnds the partition directories whose logs end with damage
 */
export function consequencesAmong(
  findings: readonly Finding[],
  damagedEnds: readonly string[],
): Set<Finding> {
  const filesWith = (...codes: FindingCode[]): Set<string> =>
    new Set(findings.filter(({ code }) => codes.includes(code)).map(({ file }) => plain(file)))
  const cutLogs = filesWith('L1-torn-tail', 'L1-incomplete-batch')
  const lostEnds = filesWith('P4-lost-end')
  const earlyEnds = new Set([...lostEnds, ...damagedEnds.map(plain)])
  const follows = ({ code, file, message }: Finding): boolean => {
    const path = plain(file)
    if (code === 'S2-beyond-log-end' || code === 'E2-start-beyond-end')
      return earlyEnds.has(dirname(path))
    if (code === 'I5-position') return cutLogs.has(path.replace(/\.index$/, '.log'))
    if (code === 'K9-not-clean') return lostEnds.has(path)
    // All partitions share the checkpoint, so only the start of the message names this one.
    return (
      code === 'K1-recovery-point' && lostEnds.has(join(dirname(path), ...message.split(':', 1)))
    )
  }
  return new Set(findings.filter(follows))
}

/** A path without `./` and without a separator at its end. */
function plain(path: string): string {
  return join(path, '.')
}
