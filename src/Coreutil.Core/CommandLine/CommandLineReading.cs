using System.Collections.Immutable;

namespace Coreutil.Core.CommandLine;

/// <summary>The result of reading an argument vector.</summary>
public abstract record CommandLineReading
{
    private CommandLineReading()
    {
    }

    /// <summary>An unambiguous vector for System.CommandLine.</summary>
    public sealed record Canonical(ImmutableArray<string> Arguments) : CommandLineReading;

    /// <summary>The style has chosen the action itself. It returns the exit code.</summary>
    public sealed record Chosen(Func<CancellationToken, Task<int>> RunAsync) : CommandLineReading;

    /// <summary>The style has already written help, a version or a usage error. The program ends with this code.</summary>
    public sealed record Answered(int ExitCode) : CommandLineReading;
}
