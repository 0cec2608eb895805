using System.Diagnostics;

namespace Coreutil.Benchmarks.Tools;

/// <summary>A process that writes its output to a file. Dispose kills it with all its descendants.</summary>
internal sealed class Child : IDisposable
{
    private readonly Bench _bench;
    private readonly string[] _command;
    private readonly string _log;
    private readonly Process _process;

    public Child(Bench bench, params string[] command)
    {
        bench.Cancel.ThrowIfCancellationRequested();
        (_bench, _command, _log) = (bench, command, bench.NewPath("log"));
        File.WriteAllText(_log, "");

        // The process ignores the terminal's signals. If it ended by itself, Dispose could not find its descendants.
        var start = new ProcessStartInfo("/bin/sh", ["-c", """trap "" INT HUP; exec "$@" </dev/null >"$0" 2>&1""", _log, .. command]);

        // The caller's variables could change the defaults of the programs.
        start.Environment.Clear();
        start.Environment["PATH"] = $"{Environment.GetEnvironmentVariable("PATH")}:/usr/sbin";
        start.Environment["TMPDIR"] = bench.Work;
        start.Environment["ETCDCTL_API"] = "2";
        _process = Process.Start(start)!;
    }

    public static TimeSpan LongestRun { get; } = TimeSpan.FromMinutes(10);

    public int Id => _process.Id;

    public bool HasExited => _process.HasExited;

    public string Output => File.ReadAllText(_log);

    public Usage Usage => new($"/proc/{Id}");

    public int WaitForExit()
    {
        var watch = Stopwatch.StartNew();
        while (!_process.WaitForExit(200))
        {
            _bench.Cancel.ThrowIfCancellationRequested();
            Bench.Require(watch.Elapsed < LongestRun, $"{_command[0]} did not end in {LongestRun}");
        }

        return _process.ExitCode;
    }

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public override string ToString() => $"{string.Join(' ', _command.Take(20))}\n{string.Join('\n', Output.Split('\n').TakeLast(15))}";

    public void Dispose()
    {
        _process.Kill(entireProcessTree: true);
        _process.WaitForExit();
        _process.Dispose();
    }
}

/// <summary>Reads the directory of a process in /proc. proc(5) describes the fields.</summary>
internal sealed class Usage(string directory)
{
    private const double TicksPerSecond = 100;

    public double CpuSeconds => File.ReadAllText($"{directory}/stat").Split(") ")[^1].Split(' ')[11..13].Sum(double.Parse) / TicksPerSecond;

    public double ResidentBytes => double.Parse(File.ReadAllText($"{directory}/statm").Split(' ')[1]) * Environment.SystemPageSize;

    /// <summary>The highest <see cref="ResidentBytes"/> so far, or 0 if the process has ended.</summary>
    public double PeakBytes =>
        ReadOr($"{directory}/status", "").Split("VmHWM:") is [_, var rest] ? double.Parse(rest.Split("kB")[0]) * 1024 : 0;

    /// <summary>The proportional set size, in which a page that several processes share counts once in all.</summary>
    public double ProportionalBytes => double.Parse(File.ReadAllText($"{directory}/smaps_rollup").Split("\nPss:")[1].Split("kB")[0]) * 1024;

    /// <summary>The resident pages that no file backs.</summary>
    public double PrivateBytes => double.Parse(File.ReadAllText($"{directory}/status").Split("RssAnon:")[1].Split("kB")[0]) * 1024;

    public string Location => directory;

    /// <summary>Unlike <see cref="CpuSeconds"/> it is exact, but it leaves out the threads that have ended.</summary>
    public Dictionary<string, double> CpuSecondsByThread => Directory.GetDirectories($"{directory}/task")
        .ToDictionary(thread => thread, thread => double.Parse(ReadOr($"{thread}/schedstat", "0").Split(' ')[0]) / 1e9);

    /// <summary>Empty if the process has ended.</summary>
    public string Name => ReadOr($"{directory}/stat", "").Split('(', ')') is [_, var name, var rest] && rest[1] != 'Z' ? name : "";

    private static string ReadOr(string file, string ifEnded)
    {
        try
        {
            return File.ReadAllText(file);
        }
        catch (IOException)
        {
            return ifEnded;
        }
    }
}
