import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'

/** A group of either protocol. */
export type Group = ClassicGroup | ConsumerGroup
