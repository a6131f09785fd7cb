/**
 * Summarizes the notes of the `verify` command, which are its findings of severity `info`, for the
 * output without `--verbose`.
 */
import { basename, isAbsolute, relative } from 'node:path'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import type { Finding, FindingCode } from '../sources/finding.ts'
import { paint } from './color.ts'
import { formatCount, sentence } from './format.ts'
import { wrap } from './wrap.ts'

/**
 * The notes that a broker's ordinary work causes or corrects, so that only `--verbose` shows them.
 * Any other note may call for action.
 */
const ROUTINE: ReadonlySet<FindingCode> = new Set([
  'L14-no-epoch',
  'L19-coordinator-epoch',
  'I3-preallocated',
  'I6-older-writer',
  'I9-older-writer',
  'X4-older-writer',
  'S2-stray-snapshot',
  'S3-older-writer',
  'S5-older-snapshot-missing',
  'E2-start-at-end',
  'E3-starts-later',
  'E5-older-format',
  'N4-leftover',
  // The code that resolves the paths already prints its own note about the directories that hold
  // logs.
  'N11-not-checked',
  'K3-log-start',
  'K5-cleaner-offset',
  'K8-metadata-edited',
] as const)

/**
 * The wording of notes that limit what the verdict covers. Several of one kind are reported
 * together, with the names of all their partitions.
 */
const OF_PARTITIONS: Readonly<Partial<Record<FindingCode, (names: string) => string>>> = {
  'K25-partition-not-there': (names) =>
    `there is no directory for ${names}; a broker creates what is missing`,
  'K29-remote-not-checked': (names) =>
    `the offsets of ${names} that are only in remote storage were not checked`,
}

/**
 * The notes that are each about a whole directory. All of them are printed, because the first
 * cannot stand for the others.
 */
const OF_DIRECTORY: ReadonlySet<FindingCode> = new Set([
  'K28-expired',
  'K35-config-too-old',
  'K30-other-directory',
  'K42-newer-kafka',
  'K43-unknown-metadata',
] as const)

/**
 * The notes that may mean lost records, which {@link caveatsText} prints even in an output without
 * notes.
 */
const POSSIBLE_LOSSES: ReadonlySet<FindingCode> = new Set([
  'N12-earlier-start',
  'N13-unexplained-gap',
] as const)

interface NotesOptions {
  readonly color: boolean
  readonly width: number
  /** The path relative to which the files below it are named. */
  readonly base?: string | undefined
  /** Whether the metadata log was available for everything that was checked. */
  readonly hasMetadata: boolean
}

/**
 * Returns a sentence for each kind of note that may call for action, or an empty string if there is
 * none.
 */
export function notesText(notes: readonly Finding[], options: NotesOptions): string {
  const { color, width, hasMetadata } = options
  // With the topics' configs, a lost segment is an error of its own. Without them, as with ZooKeeper, a gap may be its only sign.
  const knowsConfigs = hasMetadata && notes.every(({ code }) => code !== 'K14-older-writer')
  const reported = notes.filter(
    ({ code }) => !(code === 'N2-offset-gap' ? knowsConfigs : ROUTINE.has(code)),
  )
  if (reported.length === 0) return ''
  const texts = [...new Set(reported.map(({ code }) => code))].flatMap((code) => {
    const ofKind = reported.filter((note) => note.code === code)
    return OF_DIRECTORY.has(code)
      ? ofKind.map((note) => kindText([note], options))
      : kindText(ofKind, options)
  })
  const label = paint('cyan', 'Note:', color)
  const lines = texts.map(
    (text) => `${label} ${wrap(`${text}.`, width - 6).replaceAll('\n', '\n      ')}\n`,
  )
  return `${lines.join('')}${paint('dim', '--verbose shows the notes in full.', color)}\n\n`
}

/**
 * Returns the notes that must be printed even in an output without notes: those on data that the
 * verdict does not cover, and on data that a broker would delete.
 */
export function caveatsText(findings: readonly Finding[], width: number): string {
  const texts = [...new Set(findings.map(({ code }) => code))].flatMap((code) => {
    const notes = findings.filter((note) => note.code === code)
    if (POSSIBLE_LOSSES.has(code)) return `in ${kindText(notes, {})}`
    return OF_DIRECTORY.has(code)
      ? notes.map(({ message }) => message)
      : (partitionsText(code, notes) ?? [])
  })
  return texts.map((text) => `${wrap(sentence(text), width)}\n\n`).join('')
}

function partitionsText(code: FindingCode, notes: readonly Finding[]): string | undefined {
  return OF_PARTITIONS[code]?.(namesText(notes.map(({ file }) => basename(file))))
}

/** Counts findings, including the repetitions that one finding stands for. */
export function countFindings(findings: readonly Finding[]): number {
  return findings.reduce((sum, { repeated = 1 }) => sum + repeated, 0)
}

/**
 * Returns one text for notes that have the same code: the names of all their partitions if the code
 * has such a wording, and otherwise the first note with the number of the others.
 */
function kindText(notes: readonly Finding[], { base }: Pick<NotesOptions, 'base'>): string {
  const [first, second] = notes
  if (first === undefined) return ''
  const { code, file, message } = first
  const ofAll = second && partitionsText(code, notes)
  if (ofAll !== undefined) return ofAll
  const path = shortPath(file, base)
  // The path is left out if the message names it already.
  const place = path === '' || message.split(/[\s:;,]+/).includes(path) ? '' : `${path}: `
  const more = countFindings(notes) - 1
  return `${place}${message}${more === 0 ? '' : ` (and ${formatCount(more)} more of this kind)`}`
}

/**
 * Returns the path of a file relative to `base`. The result is empty for `base` itself, and
 * unchanged for a file outside it.
 */
export function shortPath(file: string, base: string | undefined): string {
  if (base === undefined) return file
  const path = relative(base, file)
  return path.startsWith('..') || isAbsolute(path) ? file : path
}
