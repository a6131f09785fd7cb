// The workers that tests start run from the bundle, because each would otherwise have to load the sources again.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { bundledWorker, workerFiles } from '../../src/base/platform/worker-entry.ts'

const folder = process.env['KAFKATS_DEV_BUNDLE']
assert(folder !== undefined, 'scripts/dev-bundle.js has not run')
workerFiles.locate = (name) => pathToFileURL(join(folder, 'dist/bundle', bundledWorker(name)))
