using System.ComponentModel;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <c>exec</c> and <c>forward</c> of a unit. They take only POST, so read-only addresses, workers and web pages cannot use them.
/// </summary>
internal sealed class ExecHandler(
    IRegistry registry, UnitCommands commands, PortConnector ports, MachineForwarder forwarder, string machineId, TimeProvider time)
{
    private const string Forward = "forward";

    private readonly RequestLimit _connections = new(most: 256, mostReadOnly: 0, "forwarded connections");
    private readonly RequestLimit _requests = new(most: 64, mostReadOnly: 0, "commands in units");

    public Task AnswerAsync(HttpContext http, string name, string action)
    {
        if (http.Request.Method != "POST")
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only POST supported against this resource");
        }

        if (!registry.Snapshot.Jobs.TryGetValue(name, out var job))
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
        }

        if (action == Forward && job.Requirements.Service.EndpointPort is null)
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, "it has no Port=: add that to its [X-Fleet], and deploy it");
        }

        string where = http.Request.Query["machineID"].ToString() is { Length: > 0 } asked ? asked : job.TargetMachine ?? machineId;
        return AnswerOnAsync(http, name, action, where);
    }

    /// <summary>For a unit that the caller has found on this machine. It needs no current registry.</summary>
    public Task AnswerOwnAsync(HttpContext http, string name, string action) => AnswerOnAsync(http, name, action, machineId);

    private Task AnswerOnAsync(HttpContext http, string name, string action, string where)
    {
        string protocol = action == Forward ? ExecChannel.ForwardProtocol : ExecChannel.Protocol;
        bool canUpgrade = http.Features.Get<IHttpUpgradeFeature>() is { IsUpgradableRequest: true };
        if (!canUpgrade || http.Request.Headers.Upgrade != protocol)
        {
            string needs = $"the request needs 'Connection: Upgrade' and 'Upgrade: {protocol}', also behind a proxy";
            return ApiReply.RefuseAsync(http, StatusCodes.Status400BadRequest, needs);
        }

        if (registry.Snapshot.Machines.GetValueOrDefault(where) is { IsNative: false })
        {
            string refusal = $"Machine({where}) {MachineState.UpstreamAdvice}, or use 'fleetctl ssh'";
            return ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, refusal, ErrorCode.TooOld);
        }

        return action == Forward
            ? _connections.AdmitAsync(http, () => ConnectPortAsync(http, name, where))
            : _requests.AdmitAsync(http, () => ConnectAsync(http, name, where));
    }

    private static string? UserOf(HttpContext http) => http.Request.Query["user"].ToString() is { Length: > 0 } user ? user : null;

    private static async Task<ExecRequest> ReadRequestAsync(ExecChannel channel, CancellationToken cancel)
    {
        var (kind, content) = await channel.ReceiveAsync(cancel);
        var request = kind == ExecMessage.Start ? JsonSerializer.Deserialize(content, InspectionJson.Default.ExecRequest) : null;
        return request is { Command: [_, ..] } && request.Command.All(word => word?.Contains('\0', StringComparison.Ordinal) == false)
            ? request
            : throw new IOException("the first message must start a command, whose words are texts without NUL");
    }

    private async Task ConnectAsync(HttpContext http, string name, string where)
    {
        // The record leaves out the command, because its arguments may be secret.
        Caller.Of(http).Record(MachineForwarder.IsForwarded(http) ? "exec, passed on" : "exec", name, where);
        if (where != machineId)
        {
            await forwarder.ForwardAsync(http, registry.Snapshot.Machines.GetValueOrDefault(where), where, ExecChannel.Protocol);
            return;
        }

        await ServeAsync(http, ExecChannel.Protocol, channel => RunAsync(name, UserOf(http), channel, http.RequestAborted));
    }

    private async Task ConnectPortAsync(HttpContext http, string name, string where)
    {
        Caller.Of(http).RecordRecurring(MachineForwarder.IsForwarded(http) ? "forward, passed on" : Forward, name, where);
        if (where != machineId)
        {
            await forwarder.ForwardAsync(http, registry.Snapshot.Machines.GetValueOrDefault(where), where, ExecChannel.ForwardProtocol);
            return;
        }

        try
        {
            using var unit = await ports.ConnectAsync(name, http.RequestAborted);
            await ServeAsync(http, ExecChannel.ForwardProtocol, channel => RelayAsync(name, unit, channel, http.RequestAborted));
        }
        catch (IOException closed) when (!http.Response.HasStarted)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, closed.Message);
        }
    }

    /// <param name="run">Returns the last message.</param>
    private static async Task ServeAsync(HttpContext http, string protocol, Func<ExecChannel, Task<(ExecMessage, byte[])>> run)
    {
        var connection = await ApiReply.UpgradeAsync(http, protocol);
        await using var channel = new ExecChannel(connection);
        var (kind, content) = await run(channel);
        await channel.SendAsync(kind, content, http.RequestAborted);

        // The client closes first. A close with unread input would reset the connection, and could drop the last messages.
        await connection.CopyToAsync(Stream.Null, http.RequestAborted).EndAsync();
    }

    private async Task<(ExecMessage Kind, byte[] Content)> RelayAsync(
        string name, Socket unit, ExecChannel channel, CancellationToken cancel)
    {
        try
        {
            await Waiting.UntilFirstEndAsync([new PortRelay(unit, channel, time).RunAsync, stop => ports.GuardAsync(name, stop)], cancel);
            return (ExecMessage.Exit, [0]);
        }
        catch (Exception failure) when (failure is IOException or SocketException)
        {
            return (ExecMessage.Failure, Encoding.UTF8.GetBytes(failure.Message));
        }
    }

    private async Task<(ExecMessage Kind, byte[] Content)> RunAsync(
        string name, string? user, ExecChannel channel, CancellationToken cancel)
    {
        try
        {
            var request = await ReadRequestAsync(channel, cancel);
            var entering = await commands.PrepareAsync(name, request, user, cancel);
            int code = await RunningCommand.RunAsync(entering, request.Terminal, channel, time, cancel);
            return (ExecMessage.Exit, [(byte)code]);
        }
        catch (Exception failure) when (failure is IOException or JsonException or UnitManagerException or Win32Exception)
        {
            return (ExecMessage.Failure, Encoding.UTF8.GetBytes(failure.Message));
        }
    }
}
