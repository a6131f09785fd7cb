import type { ClassicGroup } from './classic-group.ts'
import type { ConsumerGroup } from './consumer/group.ts'
import type { ShareGroup } from './share/group.ts'

/** A group of any type. */
export type Group = ClassicGroup | ConsumerGroup | ShareGroup
