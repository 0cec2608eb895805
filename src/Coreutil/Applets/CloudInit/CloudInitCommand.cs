using System.Collections.Immutable;
using Coreutil.Applets.Etcd;
using Coreutil.Applets.Unitctl;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.CloudInit;

/// <summary>Reads the user-data, reports its errors, and applies it.</summary>
internal static class CloudInitCommand
{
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

    /// <summary>As in upstream coreos-cloudinit, a warning is also a failure.</summary>
    private static int Validate(AppletContext context, string text)
    {
        var findings = UserData.Validate(text, SettingNames);
        Tell(context, findings);
        return findings.IsEmpty ? ExitCode.Success : ExitCode.Failure;
    }

    private static async Task<int> ApplyAsync(
        AppletContext context, CloudInitRequest request, MachineData data, RootedPath files, CancellationToken cancel)
    {
        if (UserData.IsIgnition(data.Text))
        {
            await context.Out.WriteLineAsync("This is a config for Ignition, which applies it at the first boot. Nothing was done.");
            return ExitCode.Success;
        }

        var userData = UserData.Read(data, SettingNames, files, context.Variable);
        Tell(context, userData.Findings);

        bool hasSystemd = Directory.Exists("/run/systemd/system");
        ImmutableArray<string> manager = hasSystemd ? ["systemctl"] : [context.ExecutablePath, UnitctlApplet.Declaration.Name];
        var setup = new MachineSetup(files, HostPrograms.RunAsync, manager, Report, context.Progress);
        bool isDone = await userData.ApplyAsync(setup, request.Workspace, cancel);
        bool isSound = request.IgnoresFaults || !userData.Findings.Any(finding => finding.IsError);
        return isDone && isSound ? ExitCode.Success : ExitCode.Failure;

        void Report(string step) => context.Error.WriteLine($"coreos-cloudinit: {step}");
    }

    private static void Tell(AppletContext context, ImmutableArray<Finding> findings)
    {
        foreach (var finding in findings)
        {
            context.Error.WriteLine(finding);
        }
    }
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
