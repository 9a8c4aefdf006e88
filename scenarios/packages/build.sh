#!/usr/bin/env bash
# Builds an archive, a Debian package and a wheel in FOLDER. All three hold the same stripped command.
#
#   scenarios/packages/build.sh FOLDER            compile the command
#   scenarios/packages/build.sh FOLDER COMMAND    package this build of the checkout instead
#
# It needs a Rust toolchain from rustup, and the Debian packages dpkg-dev, jq and python3-wheel.
set -euo pipefail
shopt -s inherit_errexit
umask 022

fail() {
  echo "error: $*" >&2
  exit 2
}

[[ $# == [12] && $1 != -* ]] || fail "usage: $0 FOLDER [COMMAND]"
out=$(realpath --canonicalize-missing "$1")
executable=${2+$(realpath --canonicalize-missing "$2")}
[[ ! -e $out || -d $out && -z $(ls -A "$out") ]] || fail "$1 must be a new or empty folder"
{ command -v dpkg-shlibdeps && command -v jq && /usr/bin/python3 -c 'import wheel'; } >/dev/null 2>&1 ||
  fail "a tool is missing: apt-get install dpkg-dev jq python3-wheel"
cd "$(dirname "$0")/../.."
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# Debian and PyPI each have an unrelated `groundhog` with a higher version, which an upgrade would install over this one.
name=groundhog-testbed
summary="Deterministic simulation and chaos testbed for replay protection"
description="Groundhog runs a program on simulated nodes with skewed clocks, crashes,
failing disks and hostile peers, and checks that no message is acted on twice."

cargo metadata --locked --format-version 1 --filter-platform host-tuple >"$stage/metadata.json"
metadata() { jq --raw-output "$@" "$stage/metadata.json"; }
version=$(metadata '.packages[] | select(.name == "groundhog-scenarios").version')

if [ $# = 1 ]; then
  executable=$(cargo build --release --locked -p groundhog-scenarios --message-format=json-render-diagnostics |
    jq --raw-output '.executable // empty')
fi
[[ $("$executable" --version </dev/null) == "groundhog $version "* ]] || fail "$executable is not Groundhog $version"

# Searches the whole file, because the ELF headers omit what the embedded clock library needs.
glibc=$(grep --text --only-matching 'GLIBC_2\.[0-9]*' "$executable" | cut -d _ -f 2 | sort --version-sort | tail -n 1) ||
  fail "$executable is not linked with glibc"

# Prints the metadata of each third-party crate in the command.
# shellcheck disable=SC2016
third_party_crates() {
  local crate crate_version
  cargo tree --locked -p groundhog-scenarios --edges normal,no-proc-macro --prefix none | cut -d ' ' -f 1,2 | sort -u |
    while read -r crate crate_version; do
      metadata --arg name "$crate" --arg version "${crate_version#v}" \
        '.packages[] | select(.name == $name and .version == $version and .source != null)'
    done
}
third_party_crates >"$stage/crates.json"

# A package's SPDX expression covers all that it contains. The first two terms are also those of Rust's standard library. A crate adds
# none if it offers both of Groundhog's licences. Old crates write OR as a slash.
licence_expression=$(jq --raw-output --slurp '
  map(.license | gsub(" */ *"; " OR ") | select(test(" AND ") or (["MIT", "Apache-2.0"] - split(" OR ") != [])))
  | ["MIT OR Apache-2.0", "Unicode-3.0"] + unique | map(if test(" ") then "(\(.))" else . end) | join(" AND ")' "$stage/crates.json")

# Prints the licence of each third-party crate, with the notices that the crate ships.
crate_licences() {
  local manifest heading file
  jq --raw-output '[.manifest_path, "\(.name) \(.version), under \(.license): \([.authors[], .repository // empty] | join(", "))"] | @tsv' \
    "$stage/crates.json" |
    while IFS=$'\t' read -r manifest heading; do
      printf '==== %s\n\n' "$heading"
      find "$(dirname "$manifest")" -maxdepth 2 -type f -regextype egrep -iregex '.*/(licen[cs]e|copying|copyright|notice)[^/]*' |
        sort | while read -r file; do printf '%s\n\n' "$(<"$file")"; done
    done
}

# The files of all three packages, laid out for a prefix such as /usr/local.
prefix=$stage/$name-$version
licences=share/doc/$name
mkdir -p "$prefix"/{bin,"$licences",share/{bash-completion/completions,fish/vendor_completions.d,zsh/site-functions}}
strip -o "$prefix/bin/groundhog" "$executable"
chmod 755 "$prefix/bin/groundhog"
"$executable" man "$prefix/share/man/man1"
"$executable" completions bash >"$prefix/share/bash-completion/completions/groundhog"
"$executable" completions fish >"$prefix/share/fish/vendor_completions.d/groundhog.fish"
"$executable" completions zsh >"$prefix/share/zsh/site-functions/_groundhog"
install -m 644 LICENSE-APACHE LICENSE-MIT "$prefix/$licences"
install -m 644 "$(rustc --print sysroot)/share/doc/rust/COPYRIGHT-library.html" "$prefix/$licences/LICENSES-rust.html"
crate_licences >"$prefix/$licences/LICENSES-crates"

build_archive() {
  tar --create --gzip --sort=name --owner=0 --group=0 --file "dist/$name-$version-$(uname -m)-linux.tar.gz" "$name-$version"
}

build_debian_package() {
  # dpkg-shlibdeps insists on a source package's control file.
  mkdir -p debian deb/DEBIAN
  touch debian/control
  cp -r "$prefix" deb/usr
  mv deb/usr/share/zsh/{site-functions,vendor-completions}
  gzip -9 --no-name deb/usr/share/man/man1/*
  cat - "$prefix/$licences/LICENSE-MIT" >"deb/usr/$licences/copyright" <<END
Groundhog is under the MIT licence below or, at your option, the one in
/usr/share/common-licenses/Apache-2.0. The files LICENSES-* in this folder
cover the libraries that it contains.

END
  local libraries
  libraries=$(dpkg-shlibdeps -O -xlibc6 deb/usr/bin/groundhog)
  cat >deb/DEBIAN/control <<END
Package: $name
Version: $version
Architecture: $(dpkg --print-architecture)
Maintainer: The Groundhog contributors
Installed-Size: $(du --summarize --apparent-size -k deb/usr | cut -f 1)
Depends: libc6 (>= $glibc), ${libraries#shlibs:Depends=}, strace (>= 5.3)
Section: devel
Priority: optional
Description: $summary
 ${description//$'\n'/$'\n' }
END
  (cd deb && find usr -type f -exec md5sum {} + | sort -k 2 >DEBIAN/md5sums)
  dpkg-deb --root-owner-group -Zgzip --build deb dist >/dev/null
}

# The command is one of the wheel's scripts, so it starts without Python.
build_wheel() {
  local base=wheel/${name//-/_}-$version
  mkdir -p "$base".{data/data,dist-info}
  cp -r "$prefix/bin" "$base.data/scripts"
  cp -r "$prefix/share" "$base.data/data"
  mv "$base.data/data/$licences" "$base.dist-info/licenses"
  cat >"$base.dist-info/METADATA" <<END
Metadata-Version: 2.4
Name: $name
Version: $version
Summary: $summary
License-Expression: $licence_expression
$(find "$base.dist-info/licenses" -type f -printf 'License-File: %f\n' | sort)
Requires-External: strace (>=5.3)
Description-Content-Type: text/plain

$description
END
  cat >"$base.dist-info/WHEEL" <<END
Wheel-Version: 1.0
Generator: wheel
Root-Is-Purelib: false
Tag: py3-none-manylinux_${glibc/./_}_$(uname -m)
END
  /usr/bin/python3 -m wheel pack --dest-dir dist wheel >/dev/null
}

cd "$stage"
mkdir dist
build_archive
build_debian_package
build_wheel
(cd dist && sha256sum "${name%-*}"* >SHA256SUMS)
mkdir -p "$out"
mv dist/* "$out"
echo "Built for glibc $glibc or newer:"
ls -d "$out"/*
