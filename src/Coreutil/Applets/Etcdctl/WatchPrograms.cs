using System.Collections.Immutable;
using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Core.Linux;
using Coreutil.Etcd.Api;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// Starts the programs of exec-watch, in the order of the events. They run at the same time, and their exit codes are ignored. When the watch ends, it also
/// ends the running programs.
/// </summary>
internal sealed class WatchPrograms(ImmutableArray<string> program, AppletContext context) : IAsyncDisposable
{
    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(5);
    private readonly List<Process> _running = [];

    public void Start(KeyEvent happened)
    {
        Forget(_running.Where(process => process.HasExited));
        string path = Find(program[0]);
        // Like Go's exec: stdin is empty, and both outputs are inherited.
        var start = new ProcessStartInfo(path, program[1..]) { RedirectStandardInput = true };
        start.Environment["ETCD_WATCH_ACTION"] = happened.Action;
        start.Environment["ETCD_WATCH_MODIFIED_INDEX"] = happened.Node.ModifiedIndex.ToString(CultureInfo.InvariantCulture);
        start.Environment["ETCD_WATCH_KEY"] = happened.Node.Key;
        start.Environment["ETCD_WATCH_VALUE"] = happened.Node.Value ?? "";
        // Linux limits a variable to 128 KiB. A user who can write the key must not be able to end the watch with a long value.
        foreach (string omitted in (string[])["ETCD_WATCH_VALUE", "ETCD_WATCH_VALUE ETCD_WATCH_KEY"])
        {
            if (TryStart(start, isLast: false))
            {
                return;
            }

            start.Environment["ETCD_WATCH_OMITTED"] = omitted;
            foreach (string variable in omitted.Split(' '))
            {
                start.Environment[variable] = "";
            }
        }

        TryStart(start, isLast: true);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _running.Where(process => !process.HasExited))
        {
            // Ignore the result, because the process may have just ended.
            _ = LibC.Kill(process.Id, LibC.SignalTerminate);
        }

        using var late = new CancellationTokenSource(_grace, context.Time);
        foreach (var process in _running)
        {
            try
            {
                await process.WaitForExitAsync(late.Token);
            }
            catch (OperationCanceledException)
            {
                process.Kill(entireProcessTree: true);
            }
        }

        Forget(_running);
    }

    /// <summary>Returns false if the arguments and variables are too long.</summary>
    private bool TryStart(ProcessStartInfo start, bool isLast)
    {
        const int TooLong = 7;
        string path = start.FileName;
        try
        {
            var process = Process.Start(start) ?? throw new EtcdctlFailure($"fork/exec {path}: no process", EtcdctlExit.BadArguments);
            _running.Add(process);
            process.StandardInput.Close();
            return true;
        }
        catch (Win32Exception failure) when (failure.NativeErrorCode == TooLong && !isLast)
        {
            return false;
        }
        catch (Win32Exception failure)
        {
            string reason = Marshal.GetPInvokeErrorMessage(failure.NativeErrorCode);
            throw new EtcdctlFailure($"fork/exec {path}: {char.ToLowerInvariant(reason[0])}{reason[1..]}", EtcdctlExit.BadArguments);
        }
    }

    private void Forget(IEnumerable<Process> ended)
    {
        foreach (var process in ended.ToArray())
        {
            _running.Remove(process);
            process.Dispose();
        }
    }

    /// <summary>Finds the program. A name without a slash is searched only in PATH, never in the working directory.</summary>
    private string Find(string name)
    {
        if (name.Length == 0)
        {
            throw new EtcdctlFailure("exec: no command", EtcdctlExit.BadArguments);
        }

        return ProgramPath.TryFindIn((context.Variable("PATH") ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries), name)
            ?? throw new EtcdctlFailure($"exec: {GoQuote.Quote(name)}: executable file not found in $PATH", EtcdctlExit.BadArguments);
    }
}
