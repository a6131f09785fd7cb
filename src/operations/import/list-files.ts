/**
 * Expands the path arguments of `import` into a list of files. A directory is read as one table, as
 * Spark or Hive write it, and is refused if some of its data would be left out.
 */
import { readdirSync, statSync } from 'node:fs'
import { basename, dirname, extname, join, relative, resolve, sep } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { naturalOrder } from '../../base/text/natural-order.ts'
import { formatOfName } from '../../formats/input/format-names.ts'
import { isStdin, makeStdinRepeatable } from '../../formats/input/input.ts'
import { type PathColumn, pathColumnsOf } from '../../formats/input/path-columns.ts'
import { quotedList, quotedExcerpt } from '../../formats/input/record-groups.ts'

export interface ImportFile {
  /** The file's path, or `-` for stdin. */
  readonly path: string
  /** The file's size. Undefined for a pipe or a terminal, which can be read only once. */
  readonly sizeInBytes: number | undefined
  /** The columns that directory names such as `day=2026-01-31` add to each row of the file. */
  readonly pathColumns: readonly PathColumn[]
}

/**
 * Matches the names of files that hold no data. Spark and Hadoop write `_SUCCESS`, `_temporary` and
 * `.part-0.crc` beside the data, and Excel writes `~$a.xlsx` while `a.xlsx` is open.
 */
const NOT_DATA = /^(?:\.|~\$|_[^=]*$)/
/**
 * Matches the transaction logs of Delta Lake, Hudi and Iceberg. These tables keep the files of
 * deleted and replaced rows, and only the log says which files count.
 */
const TABLE_LOG = /^_delta_log$|^\.hoodie$|^v?\d.*\.metadata\.json$/

/** Matches the extensions of compressed files and archives, also several in a row. */
const PACKED =
  /(?:\.(?:gz|gzip|bz2|zst|zstd|xz|lzma|lz4|lzo|br|sz|snappy|deflate|z|zip|7z|rar|tar|tgz))+$/i
/** Matches the number or date that logrotate adds to the name of an older file. */
const ROTATED = /(?<=\.[a-z]+)[.-]\d[\d-]*$/i
/** Matches the extensions of tables that `import` does not recognize by their names. */
const OTHER_TABLE = /\.(?:avro|orc|xlsx?|ods|arrow|feather|pq|parq|psv)$/i

/**
 * Returns the files that the arguments of an import name, in order. A directory stands for the
 * files below it, in the order of their names. Throws InvalidArgumentError.
 *
 * @param options.format The format that the user gave, if any. The names of the files in a
 * directory then need not show it.
 */
export function listImportFiles(
  paths: readonly string[],
  options: { readonly format: string | undefined; readonly onNote: (text: string) => void },
): ImportFile[] {
  const files = (paths.length === 0 ? ['-'] : paths).flatMap((path): ImportFile[] => {
    if (isStdin(path)) return [{ path, sizeInBytes: makeStdinRepeatable(), pathColumns: [] }]
    const stat = statSync(path)
    if (!stat.isFile() && !stat.isDirectory())
      return [{ path, sizeInBytes: undefined, pathColumns: [] }]
    const [outer] = pathColumnsOf([[basename(resolve(path, stat.isFile() ? '..' : '.'))]]).flat()
    if (outer !== undefined)
      options.onNote(
        `the column ${quotedExcerpt(outer.name)} in the path is not added to the rows; name the table's directory to get it`,
      )
    return stat.isFile()
      ? [{ path, sizeInBytes: stat.size, pathColumns: [] }]
      : tableIn(path, options)
  })
  if (
    files.length > 1 &&
    files.some(({ path, sizeInBytes }) => isStdin(path) || sizeInBytes === undefined)
  )
    throw new InvalidArgumentError('stdin or a pipe cannot be one of several files', {
      hint: 'import it by itself',
    })
  return files
}

/**
 * Returns the files below a directory that are imported, without the empty ones. Throws
 * InvalidArgumentError if a file that is left out seems to have rows too.
 */
function tableIn(
  directory: string,
  { format, onNote }: Parameters<typeof listImportFiles>[1],
): ImportFile[] {
  const all = filesBelow(directory)
  const filesInFormat = all.filter((path) =>
    format === undefined ? formatOfName(path) !== undefined : formatOfName(path) === format,
  )
  // Hive's files have names such as 000000_0, or part-00000.c000 if Spark wrote them.
  const isPart = (path: string): boolean =>
    /^(?:part-|\d)/.test(basename(path)) &&
    extname(path.replace(/(?:\.c\d+)?(?:\.gz|\.zst)?$/, '')) === ''
  // If --format is given and no name shows that format, all files are read in it.
  const importedFiles = new Set(
    format !== undefined && filesInFormat.length === 0
      ? all
      : [...filesInFormat, ...all.filter(isPart)],
  )
  if (importedFiles.size === 0 && all.length > 0) {
    throw new InvalidArgumentError(
      `${directory} is a directory without files of Parquet, CSV, TSV or JSON`,
      {
        hint: '--format reads files of other names, and "kafkats copy" copies a partition',
      },
    )
  }
  // `zstd` keeps the file that it compresses, so the compressed copy is skipped.
  for (const path of importedFiles) importedFiles.delete(`${path}.zst`)
  const skippedFiles = all
    .filter((path) => !importedFiles.has(path))
    .map((path) => relative(directory, path))
  const stems = new Set([...importedFiles].map((path) => stemOf(relative(directory, path))))
  const missedFiles = skippedFiles.filter((path) => suggestsMissedData(path, stems, format))
  if (missedFiles.length > 0) {
    throw new InvalidArgumentError(
      `${directory} also has data that cannot be imported as it is: ${quotedList(missedFiles)}`,
      {
        hint: 'unpack, convert or rename those files, or name the files to import',
      },
    )
  }
  if (skippedFiles.length > 0)
    onNote(
      `these files are left out, because their names do not show the format: ${quotedList(skippedFiles)}`,
    )
  const paths = all.filter((path) => importedFiles.has(path))
  const columns = pathColumnsOf(paths.map((path) => relative(directory, dirname(path)).split(sep)))
  return paths
    .map((path, index) => ({
      path,
      sizeInBytes: statSync(path).size,
      pathColumns: columns[index] ?? [],
    }))
    .filter(({ sizeInBytes }) => sizeInBytes > 0)
}

/**
 * Whether the name of a skipped file suggests that it has rows that the imported files lack.
 *
 * @param stems The stems of the imported files. A file with the same stem is taken for the original
 * of one of them.
 *
 * @param format The format that the user has chosen, which deliberately leaves out the files of
 * other formats.
 */
function suggestsMissedData(
  path: string,
  stems: ReadonlySet<string>,
  format: string | undefined,
): boolean {
  const unpacked = path.replace(PACKED, '')
  const plain = unpacked.replace(ROTATED, '')
  const formatByName = formatOfName(plain)
  // The file has another format than the one that the user has chosen.
  if (formatByName !== undefined && formatByName !== (format ?? formatByName)) return false
  // A rotated file, such as a.csv.1, has older rows even if a.csv is imported.
  if (formatByName !== undefined && plain !== unpacked) return true
  const stem = stemOf(path)
  if (stems.has(stem)) return false
  // The name shows a table, in a packing or a format that is not imported.
  if (formatByName !== undefined || (format === undefined && OTHER_TABLE.test(plain))) return true
  // A packed or plain text file counts if its name differs from an imported one only in digits,
  // such as day-2.zip beside day-1.csv.
  const shapeOf = (name: string): string => name.replaceAll(/\d+/g, '0')
  const mayHoldRows = unpacked !== path || /\.(?:txt|dat)$/i.test(path)
  return mayHoldRows && stems.values().some((each) => shapeOf(each) === shapeOf(stem))
}

/** Returns a path without the extensions of its format and its compression. */
function stemOf(path: string): string {
  return path.replace(PACKED, '').replace(/\.[a-z]\w*$/i, '')
}

function filesBelow(directory: string): string[] {
  return readdirSync(directory)
    .sort(naturalOrder)
    .flatMap((name) => {
      const path = join(directory, name)
      if (TABLE_LOG.test(name)) {
        throw new InvalidArgumentError(
          `${path} shows a table of Delta Lake, Hudi or Iceberg, whose files also hold deleted rows`,
          {
            hint: 'write its current rows as plain Parquet, or name the files to import',
          },
        )
      }
      if (NOT_DATA.test(name)) return []
      return statSync(path).isDirectory() ? filesBelow(path) : path
    })
}
