import { basename, isAbsolute, relative } from 'node:path'
import { namesText } from '../internal-topics/placement/notes.ts'
import type { Finding, FindingCode } from '../operations/finding.ts'
import { paint } from './color.ts'
import { formatCount, sentence } from './format.ts'
import { wrap } from './wrap.ts'

/** A broker's ordinary work leaves these, so their codes are enough. Any other note may call for action, and keeps its message. */
const ROUTINE: ReadonlySet<FindingCode> = new Set([
  'L14-no-epoch',
  'L19-coordinator-epoch',
  'I6-older-writer',
  'I9-older-writer',
  'X4-older-writer',
  'S2-stray-snapshot',
  'S3-older-writer',
  'S5-older-snapshot-missing',
  'E2-start-at-end',
  'E3-starts-later',
  'E5-older-format',
  'N2-offset-gap',
  'N4-leftover',
  'K3-log-start',
] as const)

/** These limit what the verdict covers, so several of one kind are told with the names of their partitions. */
const OF_PARTITIONS: Readonly<Partial<Record<FindingCode, (names: string) => string>>> = {
  'K25-partition-not-there': (names) =>
    `there is no directory for ${names}; a broker creates what is missing`,
  'K29-remote-not-checked': (names) =>
    `the offsets of ${names} that are only in remote storage were not checked`,
}

/** Each of these sums up a whole log directory, so the first cannot stand for the others. */
const OF_LOG_DIRECTORY: ReadonlySet<FindingCode> = new Set([
  'K28-expired',
  'K30-other-directory',
] as const)

interface NotesOptions {
  readonly color: boolean
  readonly width: number
  /** Files below this path are named from there. */
  readonly base?: string | undefined
}

/** The notes of `verify` in short: each kind once, without hints. Empty without notes. */
export function notesText(notes: readonly Finding[], options: NotesOptions): string {
  if (notes.length === 0) return ''
  const routine: string[] = []
  const others: string[] = []
  for (const code of new Set(notes.map((note) => note.code))) {
    const ofKind = notes.filter((note) => note.code === code)
    if (ROUTINE.has(code)) routine.push(counted(code, ofKind))
    else if (OF_LOG_DIRECTORY.has(code))
      others.push(...ofKind.map((note) => kindText([note], options)))
    else others.push(kindText(ofKind, options))
  }
  const label = paint('cyan', 'info', options.color)
  const lines = [...(routine.length === 0 ? [] : [routine.join(', ')]), ...others].map(
    (text) => `${label} ${wrap(text, options.width - 5).replaceAll('\n', '\n     ')}\n`,
  )
  return `${lines.join('')}${paint('dim', '--verbose shows the notes in full.', options.color)}\n\n`
}

/** For an output without notes: what the verdict does not cover and what a broker would delete must still be said. */
export function caveatsText(findings: readonly Finding[], width: number): string {
  const texts = [...new Set(findings.map(({ code }) => code))].flatMap((code) => {
    const notes = findings.filter((note) => note.code === code)
    return OF_LOG_DIRECTORY.has(code)
      ? notes.map(({ message }) => message)
      : (partitionsText(code, notes) ?? [])
  })
  return texts.map((text) => `${wrap(sentence(text), width)}\n\n`).join('')
}

function partitionsText(code: FindingCode, notes: readonly Finding[]): string | undefined {
  return OF_PARTITIONS[code]?.(namesText(notes.map(({ file }) => basename(file))))
}

function counted(code: FindingCode, notes: readonly Finding[]): string {
  const count = notes.reduce((sum, { repeated = 1 }) => sum + repeated, 0)
  return count === 1 ? code : `${code} (${formatCount(count)})`
}

function kindText(notes: readonly Finding[], { base }: NotesOptions): string {
  const [first, second] = notes
  if (first === undefined) return ''
  const { code, file, offset, message } = first
  const ofAll = second && partitionsText(code, notes)
  if (ofAll !== undefined) return `${counted(code, notes)}: ${ofAll}`
  const path = shortPath(file, base)
  const place = `${offset === undefined ? '' : ` at offset ${offset}`}${path === '' ? '' : ` in ${path}`}`
  return `${counted(code, notes)}${second === undefined ? '' : ', the first'}${place}: ${message}`
}

/** A file as it is reached from `base`. It is empty for `base` itself, and unchanged if it lies elsewhere. */
export function shortPath(file: string, base: string | undefined): string {
  if (base === undefined) return file
  const path = relative(base, file)
  return path.startsWith('..') || isAbsolute(path) ? file : path
}
