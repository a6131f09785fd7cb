import { fileURLToPath } from 'node:url'
import { errorName } from '../../../src/base/error-codes.ts'
import { type Address, NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { CREATE_ACLS_REQUEST } from '../../../src/kafka/protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../../src/kafka/protocol/messages/create-acls-response.ts'

/** What Kafka 4.4.0 made of {@link HOSTS}. `WRITE_FIXTURES=1` makes the interop test record it. */
export const RECORDED_RANGES = fileURLToPath(
  new URL('../../../fixtures/acl-ranges.json', import.meta.url),
)

export interface RangeAnswers {
  /** The error of CreateAcls, by metadata.version and host. */
  created: Record<string, Record<string, string>>
  /** The {@link CLIENTS} to which an ACL applies, by its host. */
  matched: Record<string, string[]>
}

/** The last metadata.version without ranges, and the first with them. */
export const RANGE_VERSIONS = ['4.4-IV0', '4.4-IV1']

export const AUTHORIZER_CONFIG = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}

/** Java takes none of them for a name that it would have to look up. */
export const HOSTS = [
  '',
  ...`
  * 10.0.0.7 0:0:0:0:0:0:0:1 ::1 10.0.0.* 010.0.0.7
  0.0.0.0/0 10.0.0.7/0 128.0.0.0/1 127.0.0.0/8 10.0.0.0/8 10.0.0.0/24 10.0.0.7/24 10.0.0.0/29
  10.0.0.8/29 10.0.0.6/31 10.0.0.7/32 255.255.255.255/32 010.000.0.0/08
  127.0.0.0/99 10.0.0.0/33 10.0.0.0/008 10.0.0.0/+8 10.0.0.0/-0 10.0.0.0/-1 10.0.0.0/ /8 / */8
  10/8 10.0.0/8 10.0.0.0.0/8 10.0.0.256/8 0010.0.0.0/8 10.0.0.0/8/8 10.0.0.0/255.0.0.0 0xa.0.0.0/8
  [10.0.0.0]/8 10.0.0.0/8,127.0.0.0/8 10.0.0.0:9092/8
  ::/0 ::/-0 ::/8 ::/64 ::/96 ::1/128 ::/127 8000::/1 fe80::/10 2001:db8::/32 2001:DB8::/48
  2001:db8::7/126 2001:db8:0:0:0:0:0:7/128 2001:0db8:0000::/33 02001:db8::/32 2001:db8::/+32
  2001:db8::/0032 [2001:db8::]/32 fe80::%1/64 2001:db8::0.0.0.7/128 ::10.0.0.0/104
  2001:db8:0:0:0:0:0::/112 2001:db8:0:0:0:0:0.0.0.4/126 ::ffff:0:0:0/80 ::fffe:0:0/95
  ::ffff:10.0.0.0/104 ::ffff:a00:0/104 ::ffff:0:0/96 ::/129 ::/-1 ::/ ::/1.0 ::/0x10 ::/64/64
  ::/99999999999 :/0 :::/0 :1::/16 1::2:/16 1::2::3/64 1:2:3:4:5:6:7/64 1:2:3:4:5:6:7:8:9/64
  1:2:3:4::5:6:7:8/64 12345::/16 2001:dg8::/32 ::1.2.3/96 ::1.2.3.256/96 1.2.3.4::/32 fe80::%/64
  [2001:db8::/32 [2001:db8::/32]`
    .trim()
    .split(/\s+/),
  ' 10.0.0.0/8',
  '10.0.0.0/8 ',
  '10.0.0.0/8\n',
  '2001:db8::/ 32',
]

/** The addresses of sockets, as Node prints them. */
export const CLIENTS = `
  9.255.255.255 10.0.0.0 10.0.0.5 10.0.0.7 10.0.0.8 10.0.0.255 10.0.1.0 10.255.255.255 11.0.0.0
  127.0.0.1 128.0.0.0 255.255.255.255 ::ffff:10.0.0.7
  ::1 32.1.13.184 2001:db7:ffff:ffff:ffff:ffff:ffff:ffff 2001:db8:: 2001:db8::3 2001:db8::7
  2001:db8::8 2001:db8:1:: 2001:db8:8000:: 2001:db9:: a00:: fe80::1%1 febf::1 fec0::1`
  .trim()
  .split(/\s+/)

/** The error with which a broker or a controller answers the creation of an ACL for each host. */
export async function createForHosts(address: Address): Promise<Record<string, string>> {
  const exchange = { request: CREATE_ACLS_REQUEST, response: CREATE_ACLS_RESPONSE, lastVersion: 3 }
  const creations = HOSTS.map((host) => ({
    resourceType: 2,
    resourceName: 'orders',
    resourcePatternType: 3,
    principal: 'User:ada',
    host,
    operation: 4,
    permissionType: 3,
  }))
  const connection = await NodeConnection.open(address, {}, 30_000)
  try {
    const { results } = await connection.send(exchange, { creations })
    return Object.fromEntries(
      results.map(({ errorCode }, i) => [String(HOSTS[i]), errorName(errorCode)]),
    )
  } finally {
    await connection.close()
  }
}
