/**
 * Decides which configs a topic gets when `kafkats adopt` copies its partitions into a log
 * directory.
 */
import type { InvalidArgumentError } from '../../base/errors.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { compactionOf } from '../../kafka/internal-topics/placement/compaction.ts'
import {
  configsOfCopy,
  findRemovingChange,
  type PreviousRetention,
  previousRetention,
  hasPolicy,
  CLEANUP_POLICY,
  retentionOff,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import {
  type ConfigLayers,
  TopicConfigs,
} from '../../kafka/internal-topics/placement/topic-configs.ts'
import { type ConfigProperties, parseLogConfig } from '../../storage/index.ts'
import type { AdoptionSource } from './source.ts'

export interface PlannedConfigs {
  /** The topic's own configs after the adoption. */
  readonly config: ConfigProperties
  /** The retention limits that are turned off, with their previous values. */
  readonly retention: PreviousRetention
  /** Whether the topic is new, and no source has metadata with its configs. */
  readonly hadUnknownConfig: boolean
  /**
   * Whether the records must be checked for keys, because the cleaner removes records without one.
   * That is the case if the topic will be compacted although the user did not ask for it and the
   * source is not known to be compacted.
   */
  readonly needsKeys: boolean
  /**
   * The error to throw if the topic already has records, because a given config could remove some
   * of them. Undefined if the configs are safe.
   */
  readonly removalError: InvalidArgumentError | undefined
}

export interface ConfigOptions {
  readonly config?: ConfigProperties | undefined
  readonly onNote?: ((text: string) => void) | undefined
}

const TIERING = /^(remote|local\.retention)\./

/**
 * Plans the configs of one topic. A new topic gets the configs of its source, and an existing one
 * keeps its own. The user's configs override both, and retention is turned off.
 * @param image the metadata of the destination; undefined for a new log directory
 */
export function planAdoptedConfigs(
  topic: string,
  sources: readonly AdoptionSource[],
  image: MetadataImage | undefined,
  { config: given = {}, onNote }: ConfigOptions,
): PlannedConfigs {
  const layers = layersOf(topic, sources)
  const wasCleaned = sources.some(({ from }) => from.cleaned.has(topic))
  const compaction = compactionOf(topic, { ...layers, wasCleaned })
  // A guessed cleanup policy is not applied, because compaction would remove records. It only leads
  // to a note.
  const policy = compaction?.isGuess === true ? undefined : compaction?.policy
  const existed = image?.topics.has(topic) === true
  if (!existed && compaction?.isGuess === true && given[CLEANUP_POLICY] === undefined) {
    onNote?.(
      `${topic} was probably compacted, because ${compaction.reason}; it keeps all records until you set cleanup.policy=compact for it`,
    )
  }
  const defaults = defaultsIn(image)
  // A new topic of unknown policy gets `delete` explicitly if it would otherwise inherit compaction
  // from the destination.
  const own = existed
    ? Object.fromEntries(image.topicConfigs.get(topic) ?? [])
    : copiedConfigs(layers, policy ?? (hasPolicy(defaults, 'compact') ? 'delete' : undefined))
  const before = { ...defaults, ...own }
  // Retention is turned off in the topic's own configs, because a broker default may later be
  // changed for other topics.
  const off = retentionOff(
    { [CLEANUP_POLICY]: before[CLEANUP_POLICY] ?? 'delete', ...own, ...given },
    given,
  )
  const config = { ...own, ...given, ...off }
  // The result is not needed: this throws if a config is invalid.
  parseLogConfig(existed ? given : config)
  return {
    config,
    retention: previousRetention(off, own),
    hadUnknownConfig: !existed && layers === undefined,
    needsKeys:
      hasPolicy(before, 'compact') && given[CLEANUP_POLICY] === undefined && policy === undefined,
    removalError: existed ? findRemovingChange(topic, { ...given, ...off }, before) : undefined,
  }
}

function copiedConfigs(
  layers: ConfigLayers | undefined,
  policy: string | undefined,
): ConfigProperties {
  const all = Object.entries(configsOfCopy(new TopicConfigs(layers ?? {})))
  // The copy has the local segments only, and no remote storage.
  const local = Object.fromEntries(all.filter(([name]) => !TIERING.test(name)))
  return policy === undefined ? local : { ...local, [CLEANUP_POLICY]: policy }
}

function defaultsIn(image: MetadataImage | undefined): ConfigProperties {
  const layers = { brokerConfigs: image?.nodeConfigs, clusterConfigs: image?.clusterConfigs }
  const defaults = new TopicConfigs(layers).from('broker', 'cluster')
  return Object.fromEntries(defaults.map(({ name, value }) => [name, value]))
}

/**
 * Returns the topic, broker and cluster configs that applied to a topic at its source, or undefined
 * if no source has metadata for it. A deleted topic is found by its id, because a later topic may
 * have its name. This reads the image instead of asking a `NodeLayout`, because an adoption also
 * uses the readable part of a damaged metadata log.
 */
function layersOf(topic: string, sources: readonly AdoptionSource[]): ConfigLayers | undefined {
  for (const {
    topicId = '',
    from: { image, removedConfigs },
  } of sources) {
    const removed =
      image?.topicsById.has(topicId) === true ? undefined : removedConfigs?.get(topicId)
    if (image === undefined || (removed === undefined && !image.topics.has(topic))) continue
    return {
      configs: removed ?? image.topicConfigs.get(topic) ?? new Map(),
      brokerConfigs: image.nodeConfigs,
      clusterConfigs: image.clusterConfigs,
    }
  }
  return undefined
}
