import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3'
import { defaultProvider } from '@aws-sdk/credential-provider-node'
import { awsSettings } from '../../base/aws-settings.ts'
import type { S3Options } from './s3-messages.ts'

/**
 * The region to use if none is configured. Any AWS region redirects to the one that has the bucket,
 * and other servers seldom have regions.
 */
const DEFAULT_REGION = 'us-east-1'

/**
 * The settings for unsigned requests, for which the SDK has no switch. The empty credentials keep
 * it from searching for real ones.
 */
const UNSIGNED = {
  credentials: { accessKeyId: '', secretAccessKey: '' },
  signer: { sign: (request) => Promise.resolve(request) },
} satisfies S3ClientConfig

/** Creates an S3 client with the {@link awsSettings}. Call it only in a worker thread. */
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
    // S3's checksums cover whole objects, so they cannot be verified for the ranges that are read.
    responseChecksumValidation: 'WHEN_REQUIRED',
    requestHandler,
    // The client for SSO does not inherit the request handler, but needs its proxy and certificate
    // authorities too.
    credentialDefaultProvider: (init: object) =>
      defaultProvider({ ...init, clientConfig: { requestHandler } }),
  })
}
