import { CONNECTION_ATTACKS } from './connections.ts'
import { COORDINATOR_ATTACKS } from './coordinators.ts'
import { DISK_ATTACKS } from './disk.ts'
import { FETCH_ATTACKS } from './fetch.ts'
import { METADATA_ATTACKS } from './metadata.ts'
import { PRODUCE_ATTACKS } from './produce.ts'
import { REGISTRY_ATTACKS } from './registry.ts'
import { REPLICATION_ATTACKS } from './replication.ts'
import { REQUEST_MEMORY_ATTACKS } from './request-memory.ts'
import { RESPONSE_MEMORY_ATTACKS } from './response-memory.ts'
import type { Attack } from './scenario.ts'
import { TLS_ATTACKS } from './tls.ts'

/** Each is named `subject/name`, where the subject is its file. */
export const SCENARIOS: readonly Attack[] = Object.entries({
  connections: CONNECTION_ATTACKS,
  tls: TLS_ATTACKS,
  'request-memory': REQUEST_MEMORY_ATTACKS,
  'response-memory': RESPONSE_MEMORY_ATTACKS,
  produce: PRODUCE_ATTACKS,
  fetch: FETCH_ATTACKS,
  metadata: METADATA_ATTACKS,
  coordinators: COORDINATOR_ATTACKS,
  disk: DISK_ATTACKS,
  replication: REPLICATION_ATTACKS,
  registry: REGISTRY_ATTACKS,
}).flatMap(([subject, attacks]) =>
  attacks.map((attack) => ({ ...attack, name: `${subject}/${attack.name}` })),
)
