#!/bin/sh
# Takes the place of restic for ScriptedRestic. The repository holds the script that the test has given for each command.
echo "$*" >>"$RESTIC_REPOSITORY/calls"
exec sh "$RESTIC_REPOSITORY/$1" "$@"
