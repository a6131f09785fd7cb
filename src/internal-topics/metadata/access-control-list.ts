import { ChurnedMap } from '../../base/collections/churned-map.ts'
import { int32Key, textKey } from '../../base/collections/safe-key.ts'
import { parseAddressRange, parseIpAddress, rangeKey } from '../../base/text/address-range.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'
import type { Steps } from '../../base/concurrency/steps.ts'

/** By Kafka's numbers. Kafka: common/acl/AclOperation.java */
export const OPERATIONS = {
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
  createTokens: 13,
  describeTokens: 14,
  twoPhaseCommit: 15,
} as const
export type Operation = Exclude<keyof typeof OPERATIONS, 'all'>

/** What operations are on, by Kafka's numbers. Kafka: common/resource/ResourceType.java */
export const RESOURCES = { topic: 2, group: 3, cluster: 4, transactionalId: 5 } as const
export type Resource = keyof typeof RESOURCES

/** Kafka: common/resource/PatternType.java */
export const PATTERNS = { match: 2, literal: 3, prefixed: 4 } as const
/** Kafka: common/acl/AclPermissionType.java */
export const DENY = 2

/** Stands for every name, address or user. */
export const WILDCARD = '*'
const EVERY_PRINCIPAL = 'User:*'

/** What implies another operation if it is allowed; a denial implies nothing. */
const IMPLYING: Readonly<Partial<Record<Operation, readonly number[]>>> = {
  describe: [OPERATIONS.read, OPERATIONS.write, OPERATIONS.delete, OPERATIONS.alter],
  describeConfigs: [OPERATIONS.alterConfigs],
}

/** Who asks. */
export interface Requester {
  /** `User:alice` */
  readonly principal: string
  /** The address as Java prints it. */
  readonly host: string
}

interface Candidate {
  /** See {@link keyOf}. */
  readonly key: string
  /** One of its entries, if it is a prefix. */
  readonly prefixed?: AccessControlEntryRecord
}

/**
 * Access control lists, to look up what they say of an operation. There may be a hundred thousand entries: a change of one
 * touches no other, and a look-up none of another user or address.
 *
 * Kafka: metadata/authorizer/StandardAuthorizerData.java
 */
export class AccessControlList {
  readonly #byId = new Map<string, AccessControlEntryRecord>()
  /** By {@link holderOf}, then by {@link keyOf}. */
  readonly #byHolder = new ChurnedMap<string, Map<string, Set<AccessControlEntryRecord>>>()
  /** Of entries, by {@link keyOf}. */
  readonly #counts = new ChurnedMap<string, number>()
  /** One entry of each prefixed resource, by the hash of its name, then by {@link keyOf}: a name is gone through once, whatever lengths they have. */
  readonly #prefixes = new ChurnedMap<number, Map<string, AccessControlEntryRecord>>()
  /** How many entries have a range of addresses, by the length of its prefix. */
  readonly #rangeLengths = new Map<number, number>()
  #longestPrefix = 0
  #revision = 0

  constructor(entries: Iterable<AccessControlEntryRecord> = []) {
    for (const entry of entries) this.add(entry)
  }

  get size(): number {
    return this.#byId.size
  }

  /** Rises with each change. */
  get revision(): number {
    return this.#revision
  }

  has(id: string): boolean {
    return this.#byId.has(id)
  }

  values(): IterableIterator<AccessControlEntryRecord> {
    return this.#byId.values()
  }

  /** Adds an entry, or replaces the one with its id. */
  add(entry: AccessControlEntryRecord): void {
    this.delete(entry.id)
    this.#byId.set(entry.id, entry)
    this.#revision++
    const key = keyOfEntry(entry)
    const holder = holderOf(entry.principal, this.#countHost(entry, 1))
    const own = this.#byHolder.get(holder) ?? new ChurnedMap<string, Set<typeof entry>>()
    this.#byHolder.set(holder, own.set(key, (own.get(key) ?? new Set<typeof entry>()).add(entry)))
    count(this.#counts, key, 1)
    if (!isPrefix(entry)) return
    const hash = hashOf(entry.resourceName)
    this.#prefixes.set(
      hash,
      (this.#prefixes.get(hash) ?? new Map<string, typeof entry>()).set(key, entry),
    )
    this.#longestPrefix = Math.max(this.#longestPrefix, entry.resourceName.length)
  }

  delete(id: string): void {
    const entry = this.#byId.get(id)
    if (entry === undefined) return
    this.#byId.delete(id)
    this.#revision++
    const key = keyOfEntry(entry)
    const holder = holderOf(entry.principal, this.#countHost(entry, -1))
    const own = this.#byHolder.get(holder)
    own?.get(key)?.delete(entry)
    if (own?.get(key)?.size === 0) own.delete(key)
    if (own?.size === 0) this.#byHolder.delete(holder)
    count(this.#counts, key, -1)
    if (!isPrefix(entry) || this.#counts.has(key)) return
    const hash = hashOf(entry.resourceName)
    this.#prefixes.get(hash)?.delete(key)
    if (this.#prefixes.get(hash)?.size === 0) this.#prefixes.delete(hash)
  }

  /** Keeps {@link #rangeLengths}, and returns the key of the entry's host. */
  #countHost({ host }: AccessControlEntryRecord, by: 1 | -1): string {
    const range = parseAddressRange(host)
    if (range === undefined) return literalKey(host)
    count(this.#rangeLengths, range.prefixLength, by)
    return rangeKey(range)
  }

  /** The keys of the hosts that stand for an address: itself, the wildcard, and the ranges around it. */
  #hostKeysOf(host: string): string[] {
    const keys = [literalKey(host), literalKey(WILDCARD)]
    const address = this.#rangeLengths.size === 0 ? undefined : parseIpAddress(host)
    if (address === undefined) return keys
    for (const prefixLength of this.#rangeLengths.keys())
      if (prefixLength <= address.bits) keys.push(rangeKey({ ...address, prefixLength }))
    return keys
  }

  /** A denial counts before any permission. @returns undefined if the resource is in no list */
  allows(
    requester: Requester,
    operation: Operation,
    resource: Resource,
    name: string,
  ): boolean | undefined {
    // A comparison of long names costs most, and a thousand prefixes may fit.
    const fits = (entry: AccessControlEntryRecord | undefined): boolean =>
      entry === undefined || !isPrefix(entry) || begins(name, entry.resourceName)
    const candidates = this.#candidates(RESOURCES[resource], name)
    if (!candidates.some(({ prefixed }) => fits(prefixed))) return undefined
    let isAllowed = false
    for (const own of this.#listsOf(requester)) {
      for (const { key } of candidates) {
        for (const entry of own.get(key) ?? []) {
          const isDenial = entry.permissionType === DENY
          if ((isAllowed && !isDenial) || !covers(entry, operation) || !fits(entry)) continue
          if (isDenial) return false
          isAllowed = true
        }
      }
    }
    return isAllowed
  }

  #listsOf({
    principal,
    host,
  }: Requester): ReadonlyMap<string, ReadonlySet<AccessControlEntryRecord>>[] {
    const hostKeys = this.#hostKeysOf(host)
    return [principal, EVERY_PRINCIPAL]
      .flatMap((each) => hostKeys.map((hostKey) => holderOf(each, hostKey)))
      .flatMap((holder) => this.#byHolder.get(holder) ?? [])
  }

  /** The resources whose entries may be about a name. Of a prefix only the hash fits for sure. */
  #candidates(type: number, name: string): Candidate[] {
    const found: Candidate[] = (name === WILDCARD ? [name] : [name, WILDCARD])
      .map((each) => ({ key: keyOf('literal', type, each) }))
      .filter(({ key }) => this.#counts.has(key))
    const longest = Math.min(name.length, this.#longestPrefix)
    for (let length = 0, hash = emptyHash(); length <= longest; length++) {
      this.#prefixes.get(hash)?.forEach((prefixed, key) => {
        if (prefixed.resourceType === type) found.push({ key, prefixed })
      })
      hash = nextHash(hash, name.charCodeAt(length))
    }
    return found
  }

  /**
   * Whether a permission for some resource of a type is not denied as a whole. A change in a pause may or may not count.
   *
   * Kafka: server/authorizer/Authorizer.java, authorizeByResourceType
   */
  *allowsAny(requester: Requester, operation: Operation, resource: Resource): Steps<boolean> {
    let looked = 0
    const lists = this.#listsOf(requester)
    const isRelevant = (entry: AccessControlEntryRecord): boolean =>
      entry.resourceType === RESOURCES[resource] &&
      (entry.operation === OPERATIONS[operation] || entry.operation === OPERATIONS.all)
    const hasDenial = (key: string): boolean =>
      lists.some((own) =>
        [...(own.get(key) ?? [])].some(
          (entry) => entry.permissionType === DENY && isRelevant(entry),
        ),
      )
    if (hasDenial(keyOf('literal', RESOURCES[resource], WILDCARD))) return false
    for (const [own, allowed] of entriesIn(lists)) {
      const { permissionType, resourceType, resourceName: name } = allowed
      if ((looked += 1 + Math.floor(name.length / CHARS_AN_ENTRY)) >= ENTRIES_PER_STEP) {
        looked = 0
        yield
      }
      if (permissionType === DENY || !isRelevant(allowed) || hasDenial(own)) continue
      if (!isPrefix(allowed) && name === WILDCARD) return true
      const isDenied = this.#candidates(resourceType, name).some(
        ({ key, prefixed }) => hasDenial(key) && begins(name, prefixed?.resourceName),
      )
      if (!isDenied) return true
    }
    return false
  }
}

const ENTRIES_PER_STEP = 2000
/** So many characters of a name take as long as an entry. */
const CHARS_AN_ENTRY = 16

function begins(name: string, prefix: string | undefined): boolean {
  return prefix !== undefined && name.slice(0, prefix.length) === prefix
}

function* entriesIn(
  lists: readonly ReadonlyMap<string, ReadonlySet<AccessControlEntryRecord>>[],
): Generator<[key: string, AccessControlEntryRecord], void, void> {
  for (const own of lists)
    for (const [key, entries] of own) for (const entry of entries) yield [key, entry]
}

function keyOf(pattern: 'literal' | 'prefixed', resourceType: number, name: string): string {
  return textKey(`${pattern} ${resourceType} ${name}`)
}

function keyOfEntry(entry: AccessControlEntryRecord): string {
  return keyOf(isPrefix(entry) ? 'prefixed' : 'literal', entry.resourceType, entry.resourceName)
}

function isPrefix({ patternType }: AccessControlEntryRecord): boolean {
  return patternType === PATTERNS.prefixed
}

/** Whom an entry is for. Both may have any characters. */
function holderOf(principal: string, hostKey: string): string {
  return textKey(`${hostKey.length} ${hostKey}${principal}`)
}

/** The key of a host that is no range. It differs from the key of every range. */
function literalKey(host: string): string {
  return `=${host}`
}

function count<Key>(counts: Map<Key, number>, key: Key, by: 1 | -1): void {
  const sum = (counts.get(key) ?? 0) + by
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}

/** The first hash is secret, so that no client can choose names whose beginnings all have known hashes. No answer depends on it. */
const emptyHash = (): number => int32Key(0) >>> 2

/** FNV-1a, cut to the integers that V8 keeps without an object. */
function nextHash(hash: number, character: number): number {
  return Math.imul(hash ^ character, 0x0100_0193) & 0x3fff_ffff
}

function hashOf(name: string): number {
  let hash = emptyHash()
  for (let i = 0; i < name.length; i++) hash = nextHash(hash, name.charCodeAt(i))
  return hash
}

function covers(
  { operation: own, permissionType }: AccessControlEntryRecord,
  asked: Operation,
): boolean {
  if (own === OPERATIONS.all || own === OPERATIONS[asked]) return true
  return permissionType !== DENY && IMPLYING[asked]?.includes(own) === true
}
