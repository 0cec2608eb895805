using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Firewall;

/// <summary>The kernel's nftables. A failure is an <see cref="IOException"/>.</summary>
public interface INftables
{
    /// <summary>Returns why the other calls would fail, or null. It starts no process.</summary>
    string? FindObstacle();

    /// <inheritdoc cref="Netlink.ReadRulesetGeneration"/>
    uint ReadGeneration();

    /// <summary>Runs a script as one transaction, and returns its output.</summary>
    /// <param name="isTrial">The kernel checks the script, and changes nothing.</param>
    Task<string> RunAsync(string script, bool isTrial, CancellationToken cancel);
}

/// <summary>Uses the program nft.</summary>
public sealed class Nft : INftables
{
    private static readonly Launcher _launcher = new("nft", TimeSpan.FromSeconds(20)) { Remedy = "install nftables" };

    /// <summary>Returns why this machine cannot filter, or null. It changes nothing.</summary>
    public async Task<string?> ProbeAsync(CancellationToken cancel)
    {
        if (FindObstacle() is { } obstacle)
        {
            return obstacle;
        }

        try
        {
            await RunAsync(FilterTable.Trial.ToScript(), isTrial: true, cancel);
            return null;
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
    }

    public string? FindObstacle()
    {
        if (!Environment.IsPrivilegedProcess)
        {
            return "that needs root";
        }

        if (ProgramPath.TryFind("nft") is null)
        {
            return "nft is missing: install nftables";
        }

        try
        {
            ReadGeneration();
            return null;
        }
        catch (IOException refusal)
        {
            return refusal.Message;
        }
    }

    public uint ReadGeneration() => Netlink.ReadRulesetGeneration();

    public async Task<string> RunAsync(string script, bool isTrial, CancellationToken cancel)
    {
        string[] arguments = isTrial ? ["--check", "--file", "-"] : ["--file", "-"];
        var text = await _launcher.WithInput(Encoding.UTF8.GetBytes(script)).CaptureAsync(arguments, cancel);
        if (text.ExitCode == 0)
        {
            return text.Output;
        }

        string reason = text.Errors.Split('\n')[0].Split("Error: ")[^1];
        throw new IOException(reason.Length > 0 ? $"nft says \"{reason}\"" : $"nft has failed (exit code {text.ExitCode})");
    }
}
