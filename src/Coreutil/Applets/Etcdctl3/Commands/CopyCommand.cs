using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Applets.Etcdctl3.Commands;

/// <summary>An addition of coreutil. Its flags for the target are those of upstream's make-mirror.</summary>
internal static class CopyCommand
{
    private const string OfTarget = "dest-";
    private const int SourceHasChanged = 6;

    public static Verb Create()
    {
        var command = new Verb("copy", "TARGET", "copy the keys, leases, users and roles into the empty cluster at TARGET", RunAsync)
        {
            Flag.Switch("allow-open", "accept a target without the source's client certificates or protected keys"),
        };
        Array.ForEach(ConnectionFlags.DeclareAccess(OfTarget), command.Add);
        return command;
    }

    private static async Task RunAsync(Call call)
    {
        if (call.Printer.Form is not ("simple" or "json"))
        {
            throw new Failure("copy prints only the forms simple and json", Failure.BadFeature);
        }

        var report = await CopyAsync(call);
        Print(call, report);
        if (report.LaterChanges.Count > 0)
        {
            throw new Failure("the source has changed since: stop its clients, and copy again into an empty target", SourceHasChanged);
        }
    }

    private static async Task<CopyReport> CopyAsync(Call call)
    {
        var source = await call.ClientAsync(patience: TimeSpan.FromSeconds(30));
        var flags = new ConnectionFlags(call.Context, call.Given, OfTarget);
        var target = await flags.ReadAsync(ConnectionFlags.Split(call.Words[0]), call.Cancel);
        var report = new CopyReport();
        using var step = call.Context.Progress?.Begin(() => $"Step: {report.Step}. Keys: {report.Keys}");
        try
        {
            await StoreCopy.RunAsync(source, target, call.Given.IsOn("allow-open"), report, call.Cancel);
            return report;
        }
        catch (Exception failure) when (failure is RpcException or CopyException or OperationCanceledException)
        {
            string state = report.IsPartial ? "\nThe target is incomplete: start it with empty data directories, and copy again" : "";
            int code = failure is OperationCanceledException ? ExitCode.Interrupted : Failure.CodeOf(failure) ?? ExitCode.Failure;
            throw new Failure($"cannot {report.Step}: {Explain(failure)}{state}", code);
        }
    }

    private static string Explain(Exception failure) => failure switch
    {
        OperationCanceledException => "interrupted",
        RpcException { Error.Code: RpcCode.OutOfRange } => $"{failure.Message}: stop the clients that write or compact",
        RpcException { Error.Code: RpcCode.PermissionDenied } or { Message: "etcdserver: user name is empty" } =>
            $"{failure.Message}: a copy needs root, see --user and --dest-user (etcd.service: unix:///run/etcd-root/etcd.sock)",
        _ => failure.Message,
    };

    private static void Print(Call call, CopyReport report)
    {
        string[] lines =
        [
            $"Copied and verified revision {report.Revision}. The target is at revision {report.TargetRevision}",
            $"Keys: {report.Keys}, leases: {report.Leases}, roles: {report.Roles}, users: {report.Users}",
            .. report.Notes,
            .. report.LaterChanges.Select(change => $"Too late for the copy: {change}"),
        ];
        Property[] properties =
        [
            new("revision", report.Revision), new("targetRevision", report.TargetRevision), new("keys", report.Keys),
            new("leases", report.Leases), new("roles", report.Roles), new("users", report.Users), new("notes", report.Notes),
            new("laterChanges", report.LaterChanges),
        ];
        call.Printer.Print(new(lines, Fields: [], json => JsonForm.Write(json, properties)));
    }
}
