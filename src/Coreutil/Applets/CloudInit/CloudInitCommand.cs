using System.Collections.Immutable;
using Coreutil.Applets.Unitctl;
using Coreutil.CloudInit;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Net;

namespace Coreutil.Applets.CloudInit;

/// <summary>Reads the user-data, reports its errors, and applies it.</summary>
internal static class CloudInitCommand
{
    private const int MostFindings = 100;

    public static async Task<int> RunAsync(AppletContext context, CloudInitRequest request, CancellationToken cancel)
    {
        try
        {
            var data = await request.Source.ReadAsync(context.Time, context.Error, cancel);
            var files = new RootedPath(request.Root);
            return request.IsValidation ? Validate(context, data) : await ApplyAsync(context, request, data, files, cancel);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            context.Error.WriteLine("coreos-cloudinit: interrupted before all steps were done: run this command again");
            return ExitCode.Interrupted;
        }
        catch (CloudInitException failure)
        {
            context.Error.WriteLine($"coreos-cloudinit: {failure.Message}");
            return ExitCode.Failure;
        }
    }

    /// <summary>Reads the text as a run does, for an imagined machine. As upstream, it fails for warnings, except advice.</summary>
    private static int Validate(AppletContext context, MachineData data)
    {
        var findings = UserData.Read(data, DaemonChecks.All, MachineAddresses.Examples).Findings;
        Tell(context, findings);
        return findings.All(finding => finding.IsAdvice) ? ExitCode.Success : ExitCode.Failure;
    }

    private static async Task<int> ApplyAsync(
        AppletContext context, CloudInitRequest request, MachineData data, RootedPath files, CancellationToken cancel)
    {
        string? saved = TryReadEnvironment(files, Report);
        var addresses = new MachineAddresses(FindVariable, files.IsThisMachine ? LocalAddress.All() : []);
        var userData = UserData.Read(data, DaemonChecks.All, addresses);
        if (userData.IsIgnition)
        {
            context.Out.WriteLine("This is a config for Ignition, which applies it at the first boot. Nothing was done.");
            return ExitCode.Success;
        }

        Tell(context, userData.Findings);

        bool hasSystemd = Directory.Exists("/run/systemd/system");
        ImmutableArray<string> manager = hasSystemd ? ["systemctl"] : [context.ExecutablePath, UnitctlApplet.Declaration.Name];
        var setup = new MachineSetup(files, HostPrograms.RunAsync, manager, Report, context.Progress);
        bool isDone = await userData.ApplyAsync(setup, request.Workspace, cancel);
        bool hasFaults = setup.KeepsUnlistedKeys || userData.Findings.Any(finding => finding.IsError);
        bool isSound = request.IgnoresFaults || !hasFaults;
        return isDone && isSound && saved is not null ? ExitCode.Success : ExitCode.Failure;

        void Report(string step) => context.Error.WriteLine($"coreos-cloudinit: {step}");

        string? FindVariable(string name) =>
            context.Variable(name) is { Length: > 0 } set ? set : VariableLines.GetAsShell(saved ?? "", name);
    }

    /// <summary>Returns null if the file cannot be read. The run goes on without it, so that the ssh keys still arrive.</summary>
    private static string? TryReadEnvironment(RootedPath files, Action<string> report)
    {
        try
        {
            return VariableLines.Read(files.Resolve("/etc/environment"));
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or CloudInitException)
        {
            report($"cannot read the addresses in /etc/environment: {unreadable.Reason()}");
            return null;
        }
    }

    /// <summary>Errors and warnings are counted apart, so that many warnings hide no error.</summary>
    private static void Tell(AppletContext context, ImmutableArray<Finding> findings)
    {
        var told = findings.GroupBy(finding => finding.IsError).SelectMany(kind => kind.Take(MostFindings)).ToHashSet();
        foreach (var finding in findings.Where(told.Contains))
        {
            context.Error.WriteLine(finding);
        }

        if (findings.Count(finding => !told.Contains(finding)) is > 0 and var untold)
        {
            context.Error.WriteLine($"and {untold} more");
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
