import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { awsSettings } from '../../base/aws-settings.ts'
import type { S3Options } from './s3-messages.ts'

/** Any region answers with the one that has the bucket, and other servers than AWS seldom have regions. */
const DEFAULT_REGION = 'us-east-1'

/** The SDK has no switch for this. Empty credentials keep it from looking for some. */
const UNSIGNED = {
  credentials: { accessKeyId: '', secretAccessKey: '' },
  signer: { sign: (request) => Promise.resolve(request) },
} satisfies S3ClientConfig

/** Makes a client with the {@link awsSettings}. Call it only in a worker thread. */
export async function s3Client(
  { s3Endpoint: endpoint, noSignRequest }: S3Options,
  onNote: (text: string) => void,
): Promise<S3Client> {
  const { env } = process
  const { profile, regionOfEnvironment, requestHandler } = await awsSettings(onNote)
  const ownEndpoint = endpoint ?? env['AWS_ENDPOINT_URL_S3'] ?? env['AWS_ENDPOINT_URL']
  const style = profile['s3.addressing_style'] ?? (profile['endpoint_url'] && 'path')
  return new S3Client({
    region:
      regionOfEnvironment ?? (await new S3Client().config.region().catch(() => DEFAULT_REGION)),
    ...(endpoint !== undefined && { endpoint }),
    ...(noSignRequest === true && UNSIGNED),
    forcePathStyle: ownEndpoint !== undefined || style === 'path',
    followRegionRedirects: true,
    // A checksum of S3 covers a whole object, and ranges are read.
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler,
    // The client for SSO does not inherit the handler, and needs the proxy and the authorities too.
    credentialDefaultProvider: (init: object) =>
      defaultProvider({ ...init, clientConfig: { requestHandler } }),
  })
}
