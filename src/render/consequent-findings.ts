import { dirname, join } from 'node:path'
import type { Finding, FindingCode } from '../sources/finding.ts'

/**
 * Returns those findings of `verify` that only follow from other damage: warnings about indexes,
 * snapshots and checkpoints that still describe a damaged or lost part of the log. Repairing that
 * part fixes them too, so the default output hides them.
 *
 * @param damagedEnds the partition directories whose logs end with damage
 */
export function consequencesAmong(
  findings: readonly Finding[],
  damagedEnds: readonly string[],
): Set<Finding> {
  const filesWith = (...codes: FindingCode[]): Set<string> =>
    new Set(
      findings.filter(({ code }) => codes.includes(code)).map(({ file }) => normalizedPath(file)),
    )
  const tornLogFiles = filesWith('L1-torn-tail', 'L1-incomplete-batch')
  const lostEnds = filesWith('P4-lost-end')
  const earlyEnds = new Set([...lostEnds, ...damagedEnds.map(normalizedPath)])
  const follows = ({ code, file, message }: Finding): boolean => {
    const path = normalizedPath(file)
    // A producer snapshot or a leader epoch lies beyond the log end, because that end is damaged or
    // lost.
    if (code === 'S2-beyond-log-end' || code === 'E2-start-beyond-end')
      return earlyEnds.has(dirname(path))
    // An entry of the offset index has a wrong position, and its segment ends inside a batch.
    if (code === 'I5-position') return tornLogFiles.has(path.replace(/\.index$/, '.log'))
    if (code === 'K9-not-clean') return lostEnds.has(path)
    // All partitions share the checkpoint file, so only the start of the message names this
    // partition.
    return (
      code === 'K1-recovery-point' && lostEnds.has(join(dirname(path), ...message.split(':', 1)))
    )
  }
  return new Set(findings.filter(follows))
}

/** Normalizes a path, so that it has no `./` and no trailing separator. */
function normalizedPath(path: string): string {
  return join(path, '.')
}
