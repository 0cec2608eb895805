using System.Collections.Immutable;
using Coreutil.Applets.Etcd;
using Coreutil.Applets.Unitctl;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Net;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.CloudInit;

/// <summary>Reads the user-data, reports its errors, and applies it.</summary>
internal static class CloudInitCommand
{
    private static readonly Finding _unknownKind = new(1, 1, IsError: true, "must be \"#cloud-config\" or begin with \"#!\"");

    public static DaemonSettingNames SettingNames { get; } = new(
        Etcd: [.. EtcdFlags.All.Select(flag => flag.Variable["ETCD_".Length..].ToLowerInvariant())],
        Fleet: [.. FleetConfigReader.Options]);

    public static async Task<int> RunAsync(AppletContext context, CloudInitRequest request, CancellationToken cancel)
    {
        try
        {
            var data = await request.Source.ReadAsync(context.Time, context.Error, cancel);
            var files = new RootedPath(request.Root);
            return request.IsValidation ? Validate(context, data.Text) : await ApplyAsync(context, request, data, files, cancel);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            await context.Error.WriteLineAsync("coreos-cloudinit: interrupted before all steps were done: run this command again");
            return ExitCode.Interrupted;
        }
        catch (CloudInitException failure)
        {
            await context.Error.WriteLineAsync($"coreos-cloudinit: {failure.Message}");
            return ExitCode.Failure;
        }
    }

    /// <summary>
    /// Checks the text. As in upstream coreos-cloudinit, a warning is also a failure. Address variables are not replaced, because the file may be for another
    /// machine.
    /// </summary>
    private static int Validate(AppletContext context, string text)
    {
        ImmutableArray<Finding> findings = IsCloudConfig(text) ? CloudConfigReader.Read(text, SettingNames).Findings
            : text.Length == 0 || IsScript(text) || IsIgnition(text) ? []
            : [_unknownKind];
        Tell(context, findings);
        return findings.IsEmpty ? ExitCode.Success : ExitCode.Failure;
    }

    private static async Task<int> ApplyAsync(AppletContext context, CloudInitRequest request, MachineData data, RootedPath files, CancellationToken cancel)
    {
        if (IsIgnition(data.Text))
        {
            await context.Out.WriteLineAsync("This is a config for Ignition, which applies it at the first boot. Nothing was done.");
            return ExitCode.Success;
        }

        string known = VariableLines.Read(files.Resolve("/etc/environment"));
        var addresses = new MachineAddresses(
            name => context.Variable(name) ?? VariableLines.Get(known, name), files.IsThisMachine ? LocalAddress.All() : []);
        var (text, used, unknown) = addresses.Insert(data.Text);
        var (config, faults) = IsCloudConfig(text) ? CloudConfigReader.Read(text, SettingNames) : (new(), text.Length == 0 || IsScript(text) ? [] : [_unknownKind]);
        ImmutableArray<Finding> findings = [.. unknown, .. faults];
        Tell(context, findings);

        config = config with
        {
            Hostname = config.Hostname.Length > 0 ? config.Hostname : data.Hostname,
            AuthorizedKeys = [.. config.AuthorizedKeys, .. data.AuthorizedKeys],
        };
        ImmutableArray<string> manager = Directory.Exists("/run/systemd/system") ? ["systemctl"] : [context.ExecutablePath, UnitctlApplet.Declaration.Name];
        var setup = new MachineSetup(files, HostPrograms.RunAsync, manager, step => context.Error.WriteLine($"coreos-cloudinit: {step}"), context.Progress);
        bool isDone = await setup.ApplyAsync(config, used, cancel) && (!IsScript(text) || await setup.RunScriptAsync(text, request.Workspace, cancel));
        bool isSound = request.IgnoresFaults || !findings.Any(finding => finding.IsError);
        return isDone && isSound ? ExitCode.Success : ExitCode.Failure;
    }

    private static void Tell(AppletContext context, ImmutableArray<Finding> findings)
    {
        foreach (var finding in findings)
        {
            context.Error.WriteLine(finding);
        }
    }

    private static bool IsCloudConfig(string text) => text.Split('\n', 2)[0].TrimEnd() == "#cloud-config";

    private static bool IsScript(string text) => text.StartsWith("#!", StringComparison.Ordinal);

    private static bool IsIgnition(string text) => text.AsSpan().TrimStart().StartsWith("{") && text.Contains("\"ignition\"", StringComparison.Ordinal);
}

internal sealed record CloudInitRequest
{
    public required UserDataSource Source { get; init; }

    public bool IsValidation { get; init; }

    public required string Root { get; init; }

    public required string Workspace { get; init; }

    /// <summary>Errors in the text do not affect the exit code.</summary>
    public bool IgnoresFaults { get; init; }
}
