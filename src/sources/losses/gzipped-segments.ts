/**
 * Finds the segments that somebody has gzipped in place. Their offsets look lost, but `gunzip`
 * brings them back without a replica.
 */
import { sep } from 'node:path'
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { type FileSystem, hasMounts, logFileName, parseFileName } from '../../storage/index.ts'

const GZIP_SUFFIX = '.gz'

/**
 * If a gzipped segment in the partition directory has some of the offsets from `from` up to `to`
 * (excluded), returns the argument for `gunzip`: the name of one file, or a pattern. Otherwise
 * returns undefined.
 */
export function findGzipped(
  { fs, dir }: { readonly fs: FileSystem; readonly dir: string },
  { from, to }: { readonly from: bigint; readonly to: bigint },
): string | undefined {
  // Nothing in a bucket or an archive can be unpacked in place.
  const names = hasMounts(fs) ? [] : (ifIntact(() => fs.list(dir)) ?? [])
  const [first, ...others] = names.filter((name) => name.endsWith(GZIP_SUFFIX))
  if (first === undefined) return undefined
  const present = new Set(names)
  const bases = names.flatMap((name) => {
    const { kind, baseOffset = 0n, suffix } = parseFileName(name.replace(/\.gz$/, '')) ?? {}
    return suffix === '' && (kind === 'log' || kind === 'offset-index') ? baseOffset : []
  })
  const start = bases.reduce((most, base) => (base <= from ? highest(most, base) : most), 0n)
  const isGzipped = (base: bigint): boolean =>
    present.has(logFileName(base) + GZIP_SUFFIX) && !present.has(logFileName(base))
  if (!bases.some((base) => base >= start && base < to && isGzipped(base))) return undefined
  return others.length === 0 ? first : `*${GZIP_SUFFIX}`
}

/** Whether {@link findGzipped} can find anything in a directory with these names. */
export function hasGzipped(names: readonly string[]): boolean {
  return names.some((name) => name.endsWith(GZIP_SUFFIX))
}

/**
 * Words the hint that tells the user to decompress the segments.
 * @param gzipped a result of {@link findGzipped}
 */
export function gunzipHint(dir: string, gzipped: string): string {
  const quotedDir = shellQuoted(dir.replace(/^-/, './-').replace(/[/\\]$/, ''))
  return `"gunzip ${quotedDir}${sep}${gzipped}" puts the records back`
}
