using Coreutil.Core.Files;

namespace Coreutil.Core.Terminals;

/// <summary>The client's raw mode of the standard input. The console of .NET would still translate line ends.</summary>
public sealed class SttyRawMode : IDisposable
{
    private readonly string _before = Run("-g");

    /// <exception cref="IOException">The input is no terminal.</exception>
    public SttyRawMode() => Run("raw -echo -iexten");

    public void Dispose() => PosixShell.TryRun($"/bin/stty '{_before}'");

    private static string Run(string arguments) => PosixShell.TryRun($"/bin/stty {arguments}")
        ?? throw new IOException($"'/bin/stty {arguments}' has failed on this terminal: use --tty=false");
}
