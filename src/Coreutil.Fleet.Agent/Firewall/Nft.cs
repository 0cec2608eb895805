using System.Diagnostics;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Tasks;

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
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(20);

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
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_timeout);
        using var process = Start(isTrial ? ["--check", "--file", "-"] : ["--file", "-"]);
        using var ending = limit.Token.Register(process.Kill);
        using var outputs = process.StandardOutput;
        using var errors = process.StandardError;
        var output = outputs.ReadToEndAsync(CancellationToken.None);
        var error = errors.ReadToEndAsync(CancellationToken.None);

        // If nft ends before it has read all, its own error says why.
        await process.StandardInput.WriteAsync(script).EndAsync();
        await process.StandardInput.BaseStream.DisposeAsync();
        await Task.WhenAll(output, error, process.WaitForExitAsync(CancellationToken.None));
        cancel.ThrowIfCancellationRequested();
        if (process.ExitCode == 0)
        {
            return await output;
        }

        string reason = (await error).Split('\n')[0].Split("Error: ")[^1];
        throw new IOException(reason.Length > 0 ? $"nft says \"{reason}\"" : $"nft has hung or failed (exit code {process.ExitCode})");
    }

    private static Process Start(string[] arguments) => new ProcessStartInfo("nft", arguments)
    {
        RedirectStandardInput = true,
        RedirectStandardOutput = true,
        RedirectStandardError = true,
    }.Start(failure => new IOException($"cannot run nft ({failure.Message}): install nftables", failure));
}
