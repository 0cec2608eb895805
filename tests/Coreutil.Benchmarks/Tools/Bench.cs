using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Coreutil.Benchmarks.Report;

namespace Coreutil.Benchmarks.Tools;

/// <summary>The run of one group: its temporary files and its samples. Each wait has a limit, and ends at Ctrl-C.</summary>
internal sealed class Bench(Scale scale, CancellationToken cancel) : IDisposable
{
    private int _paths;

    public static TimeSpan Patience { get; } = TimeSpan.FromMinutes(1);

    public static string Binary { get; } = Path.GetFullPath("out/coreutil");

    /// <summary>This directory is not in /tmp, because a sync costs nothing on a tmpfs.</summary>
    public string Work { get; } = Directory.CreateDirectory($"out/bench-work-{Environment.ProcessId}").FullName;

    public Scale Scale => scale;

    public CancellationToken Cancel => cancel;

    public List<Sample> Samples { get; } = [];

    public static string Source(string name) => Path.GetFullPath($"tests/Coreutil.Benchmarks/{name}");

    public static void Require([DoesNotReturnIf(false)] bool condition, string failure)
    {
        if (!condition)
        {
            throw new InvalidOperationException(failure);
        }
    }

    /// <summary>Returns each program once for each round. The order changes, so that a drift of the machine favours no program.</summary>
    public IEnumerable<Contender> Turns(IEnumerable<Contender> programs, int mostRounds = int.MaxValue) =>
        Enumerable.Range(0, Math.Min(scale.Rounds, mostRounds)).SelectMany(round => round % 2 == 0 ? programs : programs.Reverse());

    public double Median(Func<int, double> measure) => Statistics.Median(Enumerable.Range(0, scale.Repeats).Select(measure));

    public void Record(Contender program, string row, double value, string unit) => Samples.Add(new(row, program.Name, program.Role, value, unit));

    public string NewPath(string name) => Path.Combine(Work, $"{++_paths}-{name}");

    /// <summary>Runs a command that must succeed, and returns its output.</summary>
    public string Run(params string[] command)
    {
        using var child = new Child(this, command);
        Require(child.WaitForExit() == 0, $"a command failed: {child}");
        return child.Output;
    }

    /// <summary>Runs the commands at the same time. Each must succeed.</summary>
    public void RunTogether(IEnumerable<string[]> commands)
    {
        var children = commands.Select(command => new Child(this, command)).ToList();
        try
        {
            children.ForEach(child => Require(child.WaitForExit() == 0, $"a command failed: {child}"));
        }
        finally
        {
            children.ForEach(child => child.Dispose());
        }
    }

    public bool Succeeds(params string[] command)
    {
        using var child = new Child(this, command);
        return child.WaitForExit() == 0;
    }

    public void Pause(int milliseconds)
    {
        cancel.WaitHandle.WaitOne(milliseconds);
        cancel.ThrowIfCancellationRequested();
    }

    /// <summary>Waits for a condition. The wait fails at once if the responsible process has ended.</summary>
    public void Until(string expected, Child responsible, Func<bool> isReached, TimeSpan? limit = null, int pauseMilliseconds = 10)
    {
        var watch = Stopwatch.StartNew();
        while (!isReached())
        {
            // The process may have reached the condition with its last step.
            if ((responsible.HasExited && !isReached()) || watch.Elapsed > (limit ?? Patience))
            {
                throw new InvalidOperationException($"waited {watch.Elapsed.TotalSeconds:0} s in vain for {expected}: {responsible}");
            }

            Pause(pauseMilliseconds);
        }
    }

    public void Dispose() => Directory.Delete(Work, recursive: true);
}

/// <summary>This machine cannot run a group.</summary>
internal sealed class SkippedException(string reason) : Exception(reason);
