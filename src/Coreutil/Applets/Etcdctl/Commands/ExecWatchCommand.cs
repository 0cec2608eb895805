using System.Collections.Immutable;
using System.CommandLine;
using System.Runtime.ExceptionServices;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;

namespace Coreutil.Applets.Etcdctl.Commands;

/// <summary>Runs a program for every change of a key. No event is lost between two requests, in a busy history, or during a restart of the server.</summary>
internal static class ExecWatchCommand
{
    public static Command Create(EtcdctlSession session)
    {
        var words = EtcdctlSession.Words("<key> <command> [args...]");
        var after = WatchCommand.AfterOption();
        var recursive = new Option<bool>("--recursive", "-r") { Description = "watch all values for key and child keys" };
        var command = new Command("exec-watch", "watch a key for changes and exec an executable") { words, after, recursive };
        return session.OnWatchedKeys(command, async (parsed, keys, cancel) =>
        {
            var (key, program) = Split(parsed.GetRequiredValue(words));
            await using var programs = new WatchPrograms(program, session.Context);
            var changes = new EventStream(keys, session.Context.Time)
                .FollowAsync(key, parsed.GetValue(recursive), WatchCommand.FirstIndex(parsed.GetValue(after)), cancel);
            return await RunAsync(changes, programs, session.Context);
        });
    }

    /// <summary>Splits the arguments into the key and the program. The dashes between them are optional.</summary>
    internal static (string Key, ImmutableArray<string> Program) Split(string[] words) => words switch
    {
        [var key, "--", _, ..] => (key, [.. words[2..]]),
        [var key, not "--", ..] => (key, [.. words[1..]]),
        _ => throw EtcdctlFailure.Error("key and command to exec required", EtcdctlExit.BadArguments),
    };

    internal static async Task<int> RunAsync(IAsyncEnumerable<KeyChange> changes, WatchPrograms programs, AppletContext context)
    {
        bool isFirst = true;
        await foreach (var change in changes)
        {
            switch (change)
            {
                case KeyChange.Happened happened:
                    foreach (var directory in happened.Events.Where(each => each.Node.IsDirectory))
                    {
                        // Write no newline, like upstream etcdctl.
                        await context.Error.WriteAsync($"Ignored dir {directory.Node.Key} change");
                    }

                    foreach (var key in happened.Events.Where(each => !each.Node.IsDirectory))
                    {
                        programs.Start(key);
                    }

                    break;
                case KeyChange.Listed { FollowsRestore: true } restored:
                    await context.Error.WriteLineAsync(
                        $"exec-watch: etcd was restored or replaced; going on from index {restored.Index} with all keys as they are now");
                    break;
                case KeyChange.Listed listed:
                    await context.Error.WriteLineAsync(
                        $"exec-watch: the server no longer keeps the events since the last one seen; going on from index {listed.Index} with what has changed");
                    break;
                // If the server has never answered, fail like every other command.
                case KeyChange.Interrupted { Cause: EtcdUnavailableException { BegunIndex: 0 } unreachable } when isFirst:
                    ExceptionDispatchInfo.Throw(unreachable);
                    break;
                case KeyChange.Interrupted interrupted:
                    await context.Error.WriteLineAsync($"exec-watch: {interrupted.Cause.Message}; trying again");
                    break;
                default:
                    throw new InvalidOperationException("unknown change");
            }

            isFirst = false;
        }

        return ExitCode.Success;
    }
}
