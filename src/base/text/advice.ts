/**
 * Builds hints, which tell the user what to do about an error or a finding, so that the commands in
 * them stay data until they are printed. The code that finds damage knows which command helps. Only
 * its callers know how the user wrote the directory, which other replicas there are, and whether
 * the files are on a disk. They supply that as a {@link HintPlace}.
 */
import type { KafkatsError } from '../errors.ts'
import type { Advice, HintCommand, HintPart } from '../hint-parts.ts'
import { shellQuoted } from './shell-quoted.ts'

const DISK_STEP = 'unpack or download the files first, because repairs work only on a disk'
/** The placeholder for a partition directory that the user has to create before a repair. */
const NEW_DIRECTORY = 'TOPIC-0'

/**
 * The facts about the file that a hint concerns. Each function is called only if a command needs
 * its answer.
 */
export interface HintPlace {
  /** The partition directory or the log directory. */
  readonly dir?: () => string
  /** The directories of the other replicas. */
  readonly replicas?: () => readonly string[]
  /** Whether the file is in an archive or a bucket. */
  readonly isInStore?: () => boolean
  /**
   * Whether a crash has left a broker's lock file in `dir`, or in its log directory if `dir` is a
   * partition directory.
   */
  readonly hasStaleLock?: (dir: string) => boolean
  /**
   * Kafka's name for a standalone file, which is a stream or a renamed file. A repair accepts the
   * file only under that name.
   */
  readonly kafkaName?: string
  /**
   * Whether the partition was assembled from several renamed files, which a repair does not accept
   * either.
   */
  readonly isJoined?: boolean
}

/** Creates a `kafkats` command to embed in an {@link advice} template. */
export function kafkats(
  name: HintCommand['name'],
  options: Omit<HintCommand, 'name'> = {},
): HintCommand {
  return { name, ...options }
}

/**
 * A template tag that makes a hint of text with embedded commands and other hints. Spread the
 * result into the options of an error.
 */
export function advice(
  texts: TemplateStringsArray,
  ...values: readonly (HintPart | Advice)[]
): Advice {
  const hintParts = texts.flatMap((text, i) => [text, ...hintPartsOf(values[i] ?? '')])
  return { hint: hintText(hintParts), hintParts }
}

/** Returns the hint of an error with its commands, for reuse in another error or a finding. */
export function adviceOf(error: KafkatsError): Advice | undefined {
  const { hint, hintParts } = error
  return hint === undefined ? undefined : { hint, hintParts }
}

export function hintPartsOf(value: HintPart | Advice): readonly HintPart[] {
  if (typeof value === 'string' || !('hint' in value)) return [value]
  const { hint, hintParts = [] } = value
  return hintParts.length === 0 ? [hint] : hintParts
}

/** Renders a hint as text. Its commands are ready to paste as far as `place` is known. */
export function hintText(parts: readonly HintPart[], place: HintPlace = {}): string {
  const text = parts
    .map((part) => (typeof part === 'string' ? part : commandText(part, place)))
    .join('')
  const hasRepair = parts.some((part) => typeof part !== 'string' && isRepair(part.name))
  if (hasRepair && place.kafkaName !== undefined)
    return `${text}; first save the file, uncompressed, as ${NEW_DIRECTORY}/${place.kafkaName}`
  if (hasRepair && place.isJoined === true)
    return `${text}; first save the files in ${NEW_DIRECTORY}, uncompressed and under Kafka's names`
  return hasRepair && place.isInStore?.() === true ? `${text}; ${DISK_STEP}` : text
}

/**
 * Whether a command is a repair, which needs Kafka's files on a disk. The other commands only read,
 * so they also accept archives, buckets and renamed files.
 */
function isRepair(name: HintCommand['name']): boolean {
  return name !== 'verify' && name !== 'copy'
}

function commandText(
  { name, dirs, needsReplica, flags = [] }: HintCommand,
  place: HintPlace,
): string {
  const needsNewDirectory =
    isRepair(name) && (place.kafkaName !== undefined || place.isJoined === true)
  const words = [name, needsNewDirectory ? NEW_DIRECTORY : (dirs ?? place.dir?.() ?? [])].flat()
  // A repair that changes the log in place needs `--broker-is-stopped` if a broker's lock file is
  // left over.
  const changesLog = isRepair(name) && name !== 'restore' && !flags.includes('--salvage')
  const isStale = changesLog && words.slice(1).some((dir) => place.hasStaleLock?.(dir))
  if (needsReplica === true) {
    const replicas = place.replicas?.() ?? []
    for (const dir of replicas.length === 0 ? ['REPLICA'] : replicas) words.push('--from', dir)
  }
  words.push(...flags, ...(isStale ? ['--broker-is-stopped'] : []))
  return `"kafkats ${words.map(shellQuoted).join(' ')}"`
}
