using Coreutil.Core.Files;

namespace Coreutil.Units.Systemd;

/// <summary>
/// Runs systemctl and journalctl, because their output is the text that users know. unitd must not use this class: only unitd itself may wait for its children.
/// </summary>
internal static class HostCommand
{
    /// <summary>A search in a large journal on a slow disk takes minutes.</summary>
    public static readonly TimeSpan JournalDeadline = TimeSpan.FromMinutes(10);

    public static async Task<UnitStatusText> RunAsync(
        string program, IEnumerable<string> arguments, TimeSpan deadline, CancellationToken cancel)
    {
        var launcher = new Launcher(program, deadline) { MakeError = (message, cause) => new SystemdException(message, cause) };
        var text = await launcher.CaptureAsync(arguments, cancel);
        return new(text.Output + text.Errors, text.ExitCode);
    }
}
