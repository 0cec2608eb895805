using System.Globalization;
using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <c>/x-units/NAME/status</c>, <c>/journal</c> and <c>/restart</c>, so that fleetctl needs no ssh. The answers are those of systemctl and journalctl.
/// They come from the unit manager of the machine that runs the unit. Requests for another machine are forwarded to its fleetd. These paths are additions of
/// coreutil.
/// </summary>
internal sealed class LocalUnitHandler(
    IRegistry registry, IUnitManager manager, LocalUnits units, DockerContainers containers, MachineForwarder forwarder, string machineId, TimeProvider time)
{
    private const int DefaultLines = 10;
    private static readonly TimeSpan _longestStop = TimeSpan.FromSeconds(100);
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);

    // Each request can start a systemctl or a journalctl. A following journalctl takes one of root's inotify instances, of which there are 128.
    private readonly RequestLimit _requests = new(most: 110, mostReadOnly: 10, "journals and states of units");

    public Task AnswerAsync(HttpContext http, string name, string what) => _requests.AdmitAsync(http, () => RouteAsync(http, name, what));

    private async Task RouteAsync(HttpContext http, string name, string what)
    {
        string method = what == "restart" ? "POST" : "GET";
        if (http.Request.Method != method)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, $"only {method} supported against this resource");
            return;
        }

        if (!registry.Snapshot.Jobs.TryGetValue(name, out var job))
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
            return;
        }

        string where = http.Request.Query["machineID"].ToString() is { Length: > 0 } asked ? asked : job.TargetMachine ?? machineId;
        if (where != machineId)
        {
            await forwarder.ForwardAsync(http, registry.Snapshot.Machines.GetValueOrDefault(where), where);
            return;
        }

        await (what switch
        {
            "status" => WriteStatusAsync(http, name),
            "journal" => WriteJournalAsync(http, name),
            _ => RestartAsync(http, name),
        });
    }

    private async Task WriteStatusAsync(HttpContext http, string name)
    {
        var status = await manager.ReadStatusAsync(name, http.RequestAborted);
        string text = units.Current.GetValueOrDefault(name)?.Container is { } container
            ? ContainerLine.Insert(status.Text, await containers.DescribeAsync(container, http.RequestAborted))
            : status.Text;
        http.Response.ContentType = "text/plain; charset=utf-8";
        http.Response.Headers["X-Exit-Code"] = status.ExitCode.ToString(CultureInfo.InvariantCulture);
        await http.Response.WriteAsync(text, http.RequestAborted);
    }

    private async Task WriteJournalAsync(HttpContext http, string name)
    {
        int lines = int.TryParse(http.Request.Query["lines"], NumberStyles.None, CultureInfo.InvariantCulture, out int count) ? count : DefaultLines;
        var query = new JournalQuery(lines, IsFollowing: http.Request.Query["follow"] == "true");
        if (http.Request.Query["since"].ToString() is { Length: > 0 } since)
        {
            if (!uint.TryParse(since, NumberStyles.None, CultureInfo.InvariantCulture, out uint seconds))
            {
                await ApiReply.RefuseAsync(http, StatusCodes.Status400BadRequest, "since must be a Unix time in seconds, between 1970 and 2106");
                return;
            }

            query = query with { Since = DateTimeOffset.FromUnixTimeSeconds(seconds) };
        }

        http.Response.ContentType = "text/plain; charset=utf-8";
        await http.Response.StartAsync(http.RequestAborted);
        try
        {
            await foreach (string line in manager.ReadJournalAsync(name, query, http.RequestAborted))
            {
                await http.Response.WriteAsync(line + "\n", http.RequestAborted);
                await http.Response.Body.FlushAsync(http.RequestAborted);
            }
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            // The client closed the connection. This is the normal end of a followed journal.
        }
    }

    private async Task RestartAsync(HttpContext http, string name)
    {
        if (registry.Snapshot.Jobs.GetValueOrDefault(name)?.TargetState != TargetState.Launched)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, "unit is not launched");
            return;
        }

        await manager.StopAsync(name, CancellationToken.None);
        bool isStarted = false;
        try
        {
            // Mark the unit as launched. Otherwise the agent would start it during this restart.
            units.SetLaunched(name, isLaunched: true);
            isStarted = await TryStartStoppedAsync(name, http.RequestAborted);
        }
        finally
        {
            if (!isStarted)
            {
                // From now on the agent starts the unit. If this process ends, the next fleetd does it.
                units.SetLaunched(name, isLaunched: false);
            }
        }

        await (isStarted
            ? ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent)
            : ApiReply.RefuseAsync(http, StatusCodes.Status504GatewayTimeout, "unit has not started again yet: fleetd starts it when it has stopped, if it is still wanted"));
    }

    /// <summary>Starts the unit when it has stopped. Returns false if the stop takes too long, or if the agent has stopped the unit meanwhile.</summary>
    private async Task<bool> TryStartStoppedAsync(string name, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        while (!(await manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound).Activity.IsDown())
        {
            if (time.GetElapsedTime(started) > _longestStop)
            {
                return false;
            }

            await Task.Delay(_poll, time, cancel);
        }

        if (units.Current.GetValueOrDefault(name) is { IsLaunched: false })
        {
            return false;
        }

        await manager.StartAsync(name, cancel);
        return true;
    }
}
