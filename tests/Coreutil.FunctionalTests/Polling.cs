namespace Coreutil.FunctionalTests;

/// <summary>
/// The pauses between two looks at a condition. They grow with the wait, because a look usually starts a program, and would otherwise
/// take the processor from the other tests for as long as a timeout lasts.
/// </summary>
internal static class Polling
{
    /// <summary>The pause for a loop of bash that begins with its script.</summary>
    public const string ShellPause = "sleep 0.$((SECONDS < 7 ? SECONDS + 2 : 9))";

    public static Task PauseAsync(TimeSpan waited) => Task.Delay(TimeSpan.FromSeconds(Math.Clamp(waited.TotalSeconds / 5, 0.1, 0.9)));
}
