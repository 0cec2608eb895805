namespace Coreutil.Tests.Shared.Users;

/// <summary>A command that the user types, or an event of a machine, with what the checks must know about its meaning.</summary>
internal sealed record Order(string Verb, string Arguments)
{
    /// <summary>The only application that may change. Null for a command that concerns the cluster.</summary>
    public string? App { get; init; }

    /// <summary>The whole names of the units that the command names.</summary>
    public string[] Units { get; init; } = [];

    public string? Machine { get; init; }

    /// <summary>True for a restore that only fetches files.</summary>
    public bool IsReading { get; init; }

    public int Count { get; init; }

    public UserFile[] Files { get; init; } = [];

    public (string Name, string Value) Secret { get; init; }

    /// <summary>The user presses Ctrl-C after this time.</summary>
    public TimeSpan? Interrupt { get; init; }

    /// <summary>The command sleeps before this request, counted from its first write.</summary>
    public (int Request, TimeSpan Time)? Sleep { get; init; }

    public override string ToString() => string.Join(' ', $"{Verb} {Arguments}".Split(' ', StringSplitOptions.RemoveEmptyEntries));
}

/// <summary>An order with its effects.</summary>
internal sealed record Step(Order Order, int Exit, string Output, Sight Before, Sight After)
{
    /// <summary>What the other user has done during this step, or null.</summary>
    public Step? Other { get; init; }

    /// <summary>This step, and the other user's before it.</summary>
    public Step[] Parts => Other is null ? [this] : [Other with { Before = Before, After = After }, this];

    public ProgramStart[] Started => After.Starts[Before.Starts.Length..];

    /// <summary>The programs that were killed during this step, and not by a loss of power.</summary>
    public IEnumerable<ProgramStart> Stopped => Before.Running.Concat(Started)
        .Where(start => After[start.Serial].State == ProgramState.Killed && start.Machine != After.Off);
}
