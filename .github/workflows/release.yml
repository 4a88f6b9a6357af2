name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/nightly.yml

  release:
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false

      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25

      - run: .ci/install-maven >> "$GITHUB_PATH"

      - name: Check that the tag matches the package version
        run: |
          version=$(node --print 'require("./package.json").version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but package.json has version $version"
            exit 1
          fi
          echo "VERSION=$version" >> "$GITHUB_ENV"

      - name: Build the packages
        run: |
          npm pack --pack-destination deploy/docker
          npm pack ./packages/client
          mvn --batch-mode --file connectors/axon-framework package -DskipTests

      - name: Build the image
        run: docker build --tag "myelin:$VERSION" deploy/docker

      - name: Check that the image starts
        run: |
          docker run --detach --name myelin --env AXONIQ_AXONSERVER_STANDALONE=true "myelin:$VERSION"
          if ! timeout 60 sh -c 'until docker exec myelin node /opt/myelin/health-check.mjs; do sleep 1; done'; then
            docker logs myelin
            exit 1
          fi
          docker stop myelin

      - name: Create a draft release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          mkdir artifacts
          mv "deploy/docker/myelin-$VERSION.tgz" "myelin-client-$VERSION.tgz" artifacts
          mv "connectors/axon-framework/target/myelin-axon-framework-$VERSION.jar" artifacts
          docker save --output "artifacts/myelin-$VERSION-image.tar" "myelin:$VERSION"
          gzip "artifacts/myelin-$VERSION-image.tar"
          (cd artifacts && sha256sum myelin-* > SHA256SUMS)
          awk -v version="$VERSION" '/^## / { current = ($2 == version); next } current' CHANGELOG.md |
            sed "s|](docs/|]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/docs/|g" > notes.md
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Myelin $VERSION" --notes-file notes.md artifacts/*
