import { build, type BuildOptions, type Plugin } from 'esbuild'
import { join, sep } from 'node:path'

/**
 * The published modules that import a package which is not installed with kafkats, below `src`
 * and without their extension.
 */
export const MODULES_WITH_PACKAGES = [
  'base/aws-settings',
  'base/platform/proxy-agents',
  'client/iam/key-source',
  'client/iam/region',
  'client/iam/signature',
  'client/jks',
  'client/key-stores',
  'formats/decode/avro',
  'formats/decode/descriptor-set',
  'formats/decode/protobuf',
  'formats/encode/protobuf',
  'schema-types/json/drafts',
  'schema-types/protobuf/imports',
  'schema-types/protobuf/schema',
  'sources/objects/inflater',
  'sources/objects/s3-client',
  'sources/objects/s3-listing',
  'sources/objects/s3-worker',
  'sources/objects/tar-entries',
  'sources/objects/zip',
]

/**
 * Builds each of those modules in its place in `dist`, with its packages in it. Its imports of other modules of kafkats stay, so that
 * the library has each error class once.
 *
 * @param common the options that the bundle of the command line has too
 */
export async function bundleLibrary(root: string, common: BuildOptions): Promise<void> {
  const src = join(root, 'src')
  const ownModulesStay: Plugin = {
    name: 'own-modules-stay',
    setup(run) {
      run.onResolve({ filter: /^\..*\.ts$/ }, ({ path, importer }) =>
        importer.startsWith(src + sep)
          ? { path: path.replace(/ts$/, 'js'), external: true }
          : undefined,
      )
    },
  }
  await build({
    ...common,
    entryPoints: MODULES_WITH_PACKAGES.map((path) => join(src, `${path}.ts`)),
    outbase: src,
    outdir: join(root, 'dist'),
    chunkNames: 'bundle/library-[hash]',
    splitting: true,
    format: 'esm',
    plugins: [ownModulesStay],
  })
}
