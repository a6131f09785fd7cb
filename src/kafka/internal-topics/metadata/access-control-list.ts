import { ChurnedMap } from '../../../base/collections/churned-map.ts'
import { int32Key, textKey } from '../../../base/collections/safe-key.ts'
import { parseAddressRange, parseIpAddress, rangeKey } from '../../../base/text/address-range.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'
import type { Steps } from '../../../base/concurrency/steps.ts'

/** The codes of ACL operations. Kafka: common/acl/AclOperation.java */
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

/** The codes of resource types. Kafka: common/resource/ResourceType.java */
export const RESOURCES = { topic: 2, group: 3, cluster: 4, transactionalId: 5 } as const
export type Resource = keyof typeof RESOURCES

/** The codes of pattern types. Kafka: common/resource/PatternType.java */
export const PATTERNS = { match: 2, literal: 3, prefixed: 4 } as const
/** The permission type of a denial. Kafka: common/acl/AclPermissionType.java */
export const DENY = 2

/** The wildcard that matches every resource name, address or user. */
export const WILDCARD = '*'
const EVERY_PRINCIPAL = 'User:*'

/** The operations whose permission implies the operation in the key. A denial implies nothing. */
const IMPLYING: Readonly<Partial<Record<Operation, readonly number[]>>> = {
  describe: [OPERATIONS.read, OPERATIONS.write, OPERATIONS.delete, OPERATIONS.alter],
  describeConfigs: [OPERATIONS.alterConfigs],
}

/** The client whose request is being authorized. */
export interface Requester {
  /** The principal, such as `User:alice`. */
  readonly principal: string
  /** The client's IP address, as Java prints it. */
  readonly host: string
}

/** A resource pattern whose entries may apply to a name. */
interface Candidate {
  /** The pattern's {@link keyOf}. */
  readonly key: string
  /**
   * One entry of a prefixed pattern, against which the prefix can be compared. Absent for a literal
   * pattern.
   */
  readonly prefixed?: AccessControlEntryRecord
}

/**
 * A cluster's ACL entries, indexed to decide whether an operation is allowed. There may be a
 * hundred thousand entries, so a change of one touches no other, and a lookup visits no entry of
 * another user or address.
 *
 * Kafka: metadata/authorizer/StandardAuthorizerData.java
 */
export class AccessControlList {
  readonly #byId = new Map<string, AccessControlEntryRecord>()
  /**
   * The entries by principal and host ({@link holderOf}), then by resource pattern ({@link keyOf}).
   */
  readonly #byHolder = new ChurnedMap<string, Map<string, Set<AccessControlEntryRecord>>>()
  /** The number of entries of each resource pattern, by {@link keyOf}. */
  readonly #counts = new ChurnedMap<string, number>()
  /**
   * One entry of each prefixed pattern, by the hash of the prefix and then by {@link keyOf}. A
   * lookup hashes a name one character at a time, so it reads the name once, however many lengths
   * the prefixes have.
   */
  readonly #prefixes = new ChurnedMap<number, Map<string, AccessControlEntryRecord>>()
  /** The number of entries whose host is a CIDR range, by the range's prefix length. */
  readonly #rangeLengths = new Map<number, number>()
  #longestPrefix = 0
  #revision = 0

  constructor(entries: Iterable<AccessControlEntryRecord> = []) {
    for (const entry of entries) this.add(entry)
  }

  get size(): number {
    return this.#byId.size
  }

  /** A counter that rises with each change. */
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
    const holderEntries = this.#byHolder.get(holder) ?? new ChurnedMap<string, Set<typeof entry>>()
    this.#byHolder.set(
      holder,
      holderEntries.set(key, (holderEntries.get(key) ?? new Set<typeof entry>()).add(entry)),
    )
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
    const holderEntries = this.#byHolder.get(holder)
    holderEntries?.get(key)?.delete(entry)
    if (holderEntries?.get(key)?.size === 0) holderEntries.delete(key)
    if (holderEntries?.size === 0) this.#byHolder.delete(holder)
    count(this.#counts, key, -1)
    if (!isPrefix(entry) || this.#counts.has(key)) return
    const hash = hashOf(entry.resourceName)
    this.#prefixes.get(hash)?.delete(key)
    if (this.#prefixes.get(hash)?.size === 0) this.#prefixes.delete(hash)
  }

  /**
   * Updates {@link #rangeLengths} for an added or removed entry, and returns the key of its host.
   */
  #countHost({ host }: AccessControlEntryRecord, by: 1 | -1): string {
    const range = parseAddressRange(host)
    if (range === undefined) return literalKey(host)
    count(this.#rangeLengths, range.prefixLength, by)
    return rangeKey(range)
  }

  /**
   * Returns the keys of the hosts that match an address: the address itself, the wildcard, and the
   * ranges that contain it.
   */
  #hostKeysOf(host: string): string[] {
    const keys = [literalKey(host), literalKey(WILDCARD)]
    const address = this.#rangeLengths.size === 0 ? undefined : parseIpAddress(host)
    if (address === undefined) return keys
    for (const prefixLength of this.#rangeLengths.keys())
      if (prefixLength <= address.bits) keys.push(rangeKey({ ...address, prefixLength }))
    return keys
  }

  /**
   * Returns whether the operation is allowed. A denial overrides any permission.
   * @returns undefined if no entry, for any user, applies to the resource
   */
  allows(
    requester: Requester,
    operation: Operation,
    resource: Resource,
    name: string,
  ): boolean | undefined {
    // Prefixes are compared last, because comparing long names costs most and a thousand prefixes
    // may match.
    const matchesName = (entry: AccessControlEntryRecord | undefined): boolean =>
      entry === undefined || !isPrefix(entry) || begins(name, entry.resourceName)
    const candidates = this.#candidates(RESOURCES[resource], name)
    if (!candidates.some(({ prefixed }) => matchesName(prefixed))) return undefined
    let isAllowed = false
    for (const holderEntries of this.#listsOf(requester)) {
      for (const { key } of candidates) {
        for (const entry of holderEntries.get(key) ?? []) {
          const isDenial = entry.permissionType === DENY
          // Once a permission has been found, only a denial can change the answer.
          if ((isAllowed && !isDenial) || !covers(entry, operation) || !matchesName(entry)) continue
          if (isDenial) return false
          isAllowed = true
        }
      }
    }
    return isAllowed
  }

  /**
   * Returns the entries that apply to a requester, as one map for each matching principal and host.
   */
  #listsOf({
    principal,
    host,
  }: Requester): ReadonlyMap<string, ReadonlySet<AccessControlEntryRecord>>[] {
    const hostKeys = this.#hostKeysOf(host)
    return [principal, EVERY_PRINCIPAL]
      .flatMap((each) => hostKeys.map((hostKey) => holderOf(each, hostKey)))
      .flatMap((holder) => this.#byHolder.get(holder) ?? [])
  }

  /**
   * Returns the patterns that may match a name. A prefixed pattern is found only by its hash, so
   * the caller must still compare the prefix.
   */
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
   * Returns whether the operation is allowed on at least one resource of a type, that is, whether
   * some permission is not wholly covered by a denial. A change between two steps may or may not
   * count.
   *
   * Kafka: server/authorizer/Authorizer.java, authorizeByResourceType
   */
  *allowsAny(requester: Requester, operation: Operation, resource: Resource): Steps<boolean> {
    let workInStep = 0
    const lists = this.#listsOf(requester)
    const isRelevant = (entry: AccessControlEntryRecord): boolean =>
      entry.resourceType === RESOURCES[resource] &&
      (entry.operation === OPERATIONS[operation] || entry.operation === OPERATIONS.all)
    const hasDenial = (key: string): boolean =>
      lists.some((holderEntries) =>
        [...(holderEntries.get(key) ?? [])].some(
          (entry) => entry.permissionType === DENY && isRelevant(entry),
        ),
      )
    if (hasDenial(keyOf('literal', RESOURCES[resource], WILDCARD))) return false
    // The first element of each pair is the key of the entry's resource pattern.
    for (const [holderEntries, allowed] of entriesIn(lists)) {
      const { permissionType, resourceType, resourceName: name } = allowed
      if ((workInStep += 1 + Math.floor(name.length / CHARS_PER_ENTRY)) >= ENTRIES_PER_STEP) {
        workInStep = 0
        yield
      }
      if (permissionType === DENY || !isRelevant(allowed) || hasDenial(holderEntries)) continue
      // Only a denial of the wildcard could cover this permission, and there is none.
      if (!isPrefix(allowed) && name === WILDCARD) return true
      // The permission is also covered by a denial of any prefix of its name.
      const isDenied = this.#candidates(resourceType, name).some(
        ({ key, prefixed }) => hasDenial(key) && begins(name, prefixed?.resourceName),
      )
      if (!isDenied) return true
    }
    return false
  }
}

const ENTRIES_PER_STEP = 2000
/** The number of characters of a name that take as long to process as one entry. */
const CHARS_PER_ENTRY = 16

function begins(name: string, prefix: string | undefined): boolean {
  return prefix !== undefined && name.slice(0, prefix.length) === prefix
}

function* entriesIn(
  lists: readonly ReadonlyMap<string, ReadonlySet<AccessControlEntryRecord>>[],
): Generator<[key: string, AccessControlEntryRecord], void, void> {
  for (const own of lists)
    for (const [key, entries] of own) for (const entry of entries) yield [key, entry]
}

/** Returns the map key of a resource pattern. */
function keyOf(pattern: 'literal' | 'prefixed', resourceType: number, name: string): string {
  return textKey(`${pattern} ${resourceType} ${name}`)
}

function keyOfEntry(entry: AccessControlEntryRecord): string {
  return keyOf(isPrefix(entry) ? 'prefixed' : 'literal', entry.resourceType, entry.resourceName)
}

function isPrefix({ patternType }: AccessControlEntryRecord): boolean {
  return patternType === PATTERNS.prefixed
}

/**
 * Returns the map key of a principal and a host. It includes a length, because both may contain any
 * character.
 */
function holderOf(principal: string, hostKey: string): string {
  return textKey(`${hostKey.length} ${hostKey}${principal}`)
}

/** Returns the key of a host that is not a range. It differs from the key of every range. */
function literalKey(host: string): string {
  return `=${host}`
}

function count<Key>(counts: Map<Key, number>, key: Key, by: 1 | -1): void {
  const sum = (counts.get(key) ?? 0) + by
  if (sum === 0) counts.delete(key)
  else counts.set(key, sum)
}

/**
 * Returns the hash of the empty string. It is a secret seed, so that no client can choose names
 * whose prefixes all have known hashes. No decision depends on its value.
 */
const emptyHash = (): number => int32Key(0) >>> 2

/**
 * Adds a character to an FNV-1a hash, which is cut to 30 bits so that V8 stores it without
 * allocating.
 */
function nextHash(hash: number, character: number): number {
  return Math.imul(hash ^ character, 0x0100_0193) & 0x3fff_ffff
}

function hashOf(name: string): number {
  let hash = emptyHash()
  for (let i = 0; i < name.length; i++) hash = nextHash(hash, name.charCodeAt(i))
  return hash
}

/** Returns whether an entry applies to an operation, directly or by implication. */
function covers(
  { operation: entryOperation, permissionType }: AccessControlEntryRecord,
  asked: Operation,
): boolean {
  if (entryOperation === OPERATIONS.all || entryOperation === OPERATIONS[asked]) return true
  return permissionType !== DENY && IMPLYING[asked]?.includes(entryOperation) === true
}
