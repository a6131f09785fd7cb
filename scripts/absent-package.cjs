// scripts/bundle.ts puts this in the place of a package that is neither bundled nor installed.
throw new Error('this package does not come with kafkats')
