#!/usr/bin/env bash
# lint.sh [shellcheck] [eslint] [flake8] [mypy]: runs these linters, or all, on each script of their language that is not in unlinted.txt.
set -euo pipefail
cd "$(dirname "$0")/.."
unlinted=scripts/unlinted.txt

fail() {
  printf '%s\n' "lint.sh: $*" >&2
  exit 1
}

# Sets $language to shell, javascript, python or nothing. The extension decides, or else the first line.
detect_language() {
  local first=''
  case $1 in
    *.sh | *.bash) language=shell; return ;;
    *.js | *.mjs | *.cjs) language=javascript; return ;;
    *.py) language=python; return ;;
  esac
  IFS= read -r -n 200 first <"$1" || true
  language=''
  if [[ $first =~ ^#!.*[/\ ](sh|bash|dash|ksh)(\ |$) ]]; then
    language=shell
  elif [[ $first =~ ^#!.*[/\ ](node|nodejs)(\ |$) ]]; then
    language=javascript
  elif [[ $first =~ ^#!.*[/\ ]python3?(\ |$) ]]; then
    language=python
  fi
}

# Uses find and not git, because an archive has no history.
find_scripts() {
  local file
  while IFS= read -r -d '' file; do
    detect_language "$file"
    if [ -n "$language" ]; then
      scripts[${file#./}]=$language
    fi
  done < <(find . \( -name .git -o -path ./out -o -name bin -o -name obj -o -name node_modules \) -prune -o -type f -print0)
}

# A listed file that is gone has moved if exactly one other script has its name.
drop_unlinted() {
  local path gone=() file namesakes
  while read -r path; do
    if [ -n "${scripts[$path]:-}" ]; then
      unset 'scripts[$path]'
    else
      gone+=("$path")
    fi
  done < <(grep -v -e '^#' -e '^$' "$unlinted")

  for path in "${gone[@]}"; do
    namesakes=()
    for file in "${!scripts[@]}"; do
      if [ "${file##*/}" = "${path##*/}" ]; then
        namesakes+=("$file")
      fi
    done
    [ ${#namesakes[@]} = 1 ] || fail "$unlinted names $path, which does not exist; give its new path, or remove the line"
    file=${namesakes[0]}
    unset 'scripts[$file]'
  done
}

# Debian's ESLint is too old for today's syntax, so npm installs it in the cache. The configuration has to lie beside the packages.
install_eslint() {
  local version new
  version=$(cat scripts/eslint/* | sha256sum | cut -c 1-16)
  eslint_home=${XDG_CACHE_HOME:-$HOME/.cache}/coreutil/eslint-$version
  [ ! -d "$eslint_home" ] || return 0
  mkdir -p "${eslint_home%/*}"
  new=$(mktemp -d "$eslint_home.XXXXXX")
  cp scripts/eslint/* "$new"
  if ! (cd "$new" && npm ci --ignore-scripts --no-audit --no-fund --loglevel error >&2); then
    rm -rf "$new"
    fail "npm cannot install ESLint"
  fi
  # Another run may have been faster.
  mv -T "$new" "$eslint_home" 2>/dev/null || rm -rf "$new"
}

declare -A scripts=()
find_scripts
drop_unlinted

shell_files=() javascript_files=() python_files=() typed_files=()
for file in "${!scripts[@]}"; do
  case ${scripts[$file]} in
    shell) shell_files+=("./$file") ;;
    javascript) javascript_files+=("./$file") ;;
    python)
      python_files+=("./$file")
      [[ $file = tests/* ]] || typed_files+=("./$file") ;;
  esac
done

[ $# -gt 0 ] || set -- shellcheck eslint flake8 mypy
is_clean=true
for linter in "$@"; do
  case $linter in
    shellcheck) shellcheck --external-sources "${shell_files[@]}" || is_clean=false ;;
    eslint)
      install_eslint
      "$eslint_home/node_modules/.bin/eslint" --config "$eslint_home/eslint.config.mjs" --max-warnings 0 "${javascript_files[@]}" ||
        is_clean=false ;;
    flake8) [ ${#python_files[@]} = 0 ] || flake8 --max-line-length 140 "${python_files[@]}" || is_clean=false ;;
    mypy)
      # The packages of psycopg2 and PyYAML have no types.
      [ ${#typed_files[@]} = 0 ] || mypy --strict --scripts-are-modules --ignore-missing-imports --disable-error-code import \
        --cache-dir out/mypy --no-error-summary "${typed_files[@]}" || is_clean=false ;;
    *) fail "there is no linter '$linter'; linters: shellcheck eslint flake8 mypy" ;;
  esac
done
$is_clean || fail "the linters found the faults above"
