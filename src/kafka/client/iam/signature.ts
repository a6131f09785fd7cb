/**
 * Signs the IAM login to Amazon MSK with Signature Version 4, for the mechanisms AWS_MSK_IAM and
 * OAUTHBEARER.
 */
import { Sha256 } from '@smithy/core/checksum'
import { SignatureV4 } from '@smithy/signature-v4'
import { wallClockMs } from '../../../base/platform/timers.ts'
import type { Proof } from '../credentials.ts'
import type { AwsKeys } from './identity.ts'

const LIFETIME_S = 900
const USER_AGENT = 'kafkats'

interface Signing {
  /** The broker's host name, without its port. */
  readonly host: string
  readonly region: string
  readonly keys: AwsKeys
}

type Query = Readonly<Record<string, string>>

/**
 * Returns the only message of AWS_MSK_IAM: a JSON object with the parameters of a signed request to
 * the broker.
 */
export async function signedPayload(signing: Signing): Promise<Proof> {
  const query = await signedQuery(signing)
  const fields = Object.entries(query).map(([name, value]) => [name.toLowerCase(), value] as const)
  const own = { version: '2020_10_22', host: signing.host, 'user-agent': USER_AGENT }
  return {
    text: JSON.stringify({ ...own, ...Object.fromEntries(fields) }),
    secrets: secretsIn(query),
  }
}

/**
 * Returns the token for OAUTHBEARER: a signed URL of the region, in base64url. Its host has this
 * form in China too.
 */
export async function signedToken(signing: Signing): Promise<Proof> {
  const host = `kafka.${signing.region}.amazonaws.com`
  const query = await signedQuery({ ...signing, host })
  const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`)
  const url = `https://${host}?${pairs.join('&')}&User-Agent=${USER_AGENT}`
  const text = Buffer.from(url).toString('base64url')
  return { text, secrets: [text, ...secretsIn(query)] }
}

async function signedQuery({ host, region, keys }: Signing): Promise<Query> {
  const signer = new SignatureV4({
    service: 'kafka-cluster',
    region,
    credentials: keys,
    sha256: Sha256,
  })
  const { query } = await signer.presign(
    {
      method: 'GET',
      protocol: 'https:',
      hostname: host,
      path: '/',
      query: { Action: 'kafka-cluster:Connect' },
      headers: { host },
    },
    { expiresIn: LIFETIME_S, signingDate: new Date(wallClockMs()) },
  )
  return query as Query
}

function secretsIn(query: Query): string[] {
  return ['X-Amz-Signature', 'X-Amz-Security-Token']
    .flatMap((name) => query[name] ?? [])
    .flatMap((secret) => [secret, encodeURIComponent(secret)])
}
