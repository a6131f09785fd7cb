/**
 * Validates the updates of an UpdateFeatures request by Kafka's rules, and turns them into metadata
 * changes.
 */
import type { MetadataChange, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  changesRecords,
  ELR_FEATURE,
  KRAFT_VERSION_FEATURE,
  METADATA_VERSION_FEATURE,
  RECORD_LEVELS,
  SUPPORTED_FEATURES,
} from '../../kafka/internal-topics/metadata/releases.ts'

/** Kafka: clients/admin/FeatureUpdate.UpgradeType */
export const UPGRADE_TYPES = { upgrade: 1, safeDowngrade: 2, unsafeDowngrade: 3 } as const

export interface FeatureUpdate {
  readonly feature: string
  readonly level: number
  /** One of {@link UPGRADE_TYPES}; any other number is refused. */
  readonly upgradeType: number
}

const MIN_INSYNC_REPLICAS = 'min.insync.replicas'
/**
 * The level of `metadata.version` that each feature level needs. The first entry is Kafka's rule. A
 * Kafka of an earlier level does not know the other features, and would not start with them.
 */
const NEEDED_LEVELS = new Map<string, number>([
  [`${ELR_FEATURE}=1`, RECORD_LEVELS.eligibleReplicas],
  ['streams.version=1', RECORD_LEVELS.streamsGroups],
  ['share.version=2', RECORD_LEVELS.shareVersion2],
])

/**
 * Validates feature updates together, so that one invalid update refuses all.
 * @param minInsyncReplicas the broker's `min.insync.replicas`, which becomes the cluster's value
 * when eligible leader replicas are enabled
 * @returns the changes to apply, or Kafka's error message
 */
export function featureChanges(
  updates: readonly FeatureUpdate[],
  image: MetadataImage,
  minInsyncReplicas: string,
): readonly MetadataChange[] | string {
  const proposed = new Map(image.features)
  for (const { feature, level } of updates) proposed.set(feature, level)
  const changes: MetadataChange[] = []
  for (const update of updates) {
    const fault = updateFault(update, image, proposed)
    if (fault !== undefined) return fault
    // A valid update of `kraft.version` names the current level, so there is nothing to write.
    if (update.feature === KRAFT_VERSION_FEATURE) continue
    changes.push({ kind: 'set-feature', name: update.feature, level: update.level })
  }
  const hasElr = updates.some(({ feature, level }) => feature === ELR_FEATURE && level > 0)
  return hasElr ? [...elrSafety(image, minInsyncReplicas), ...changes] : changes
}

function updateFault(
  { feature, level, upgradeType }: FeatureUpdate,
  image: MetadataImage,
  proposed: ReadonlyMap<string, number>,
): string | undefined {
  const fail = (reason: string): string =>
    `Invalid update version ${level} for feature ${feature}. ${reason}`
  if (!Object.values(UPGRADE_TYPES).some((type) => type === upgradeType)) {
    return fail('The controller does not support the given upgrade type.')
  }
  if (level < 0) return fail('A feature version cannot be less than 0.')
  const range = SUPPORTED_FEATURES.find(({ name }) => name === feature)
  const [min, max] = range === undefined ? [0, 0] : [range.min, range.max]
  if (level < min || level > max) {
    const controller = `Local controller ${image.nodeId}`
    return fail(
      max === 0
        ? `${controller} does not support this feature.`
        : `${controller} only supports versions ${min}-${max}`,
    )
  }
  const current = image.features.get(feature) ?? 0
  const isUpgrade = upgradeType === UPGRADE_TYPES.upgrade
  if (level < current && isUpgrade) {
    return fail(
      "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.",
    )
  }
  if (level > current && !isUpgrade) return fail("Can't downgrade to a newer version.")
  if (feature === METADATA_VERSION_FEATURE) return downgradeFault(current, level, upgradeType)
  if (feature === KRAFT_VERSION_FEATURE && level !== current) {
    return fail('The voters of this node are in its settings.')
  }
  const needed = NEEDED_LEVELS.get(`${feature}=${level}`) ?? 0
  return (proposed.get(METADATA_VERSION_FEATURE) ?? 0) < needed
    ? fail(
        `${feature} could not be set to ${level} because it depends on ${METADATA_VERSION_FEATURE} level ${needed}`,
      )
    : undefined
}

function downgradeFault(current: number, level: number, upgradeType: number): string | undefined {
  if (!changesRecords(current, level)) return undefined
  const reason =
    upgradeType === UPGRADE_TYPES.unsafeDowngrade
      ? 'Unsafe metadata downgrade is not supported in this version.'
      : 'Refusing to perform the requested downgrade because it might delete metadata information.'
  return `Invalid metadata.version ${level}. ${reason}`
}

/**
 * Returns the changes that make `min.insync.replicas` a cluster-wide setting, as eligible leader
 * replicas require.
 */
function elrSafety(image: MetadataImage, minInsyncReplicas: string): readonly MetadataChange[] {
  const configure = (name: string, value: string | undefined): MetadataChange => ({
    kind: 'configure',
    resource: { type: 'broker', name },
    values: new Map([[MIN_INSYNC_REPLICAS, value]]),
  })
  return [
    ...(image.clusterConfigs.has(MIN_INSYNC_REPLICAS) ? [] : [configure('', minInsyncReplicas)]),
    ...(image.nodeConfigs.has(MIN_INSYNC_REPLICAS)
      ? [configure(String(image.nodeId), undefined)]
      : []),
  ]
}
