using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Implements <c>status --failover</c>. It prints lines, because a table would cut off the advice.</summary>
/// <param name="only">The application whose outages are shown. Null: all.</param>
internal sealed class StatusFailover(IFleetApi api, AppletContext context, AppUnits? only)
{
    public async Task<int> PrintAsync(string? machine, bool isJson, CancellationToken cancel)
    {
        var found = machine is null ? null : MachineDirectory.Of(await api.ListMachinesAsync(cancel), absences: null).Find(machine);
        if (found is { Machine: null })
        {
            throw new FleetApiException(found.Refusal!);
        }

        var losses = await api.Operations.ForecastAsync(found?.Machine.Id, cancel);
        losses = [.. losses.OrderBy(loss => loss.Name, StringComparer.Ordinal).Select(Narrow)];
        context.Out.Write(isJson
            ? OutputOption.Format(json => JsonSerializer.Serialize(json, losses, OperationsApiJson.Default.MachineLossArray))
            : string.Join('\n', losses.Select(Describe)));
        return ExitCode.Success;
    }

    private MachineLoss Narrow(MachineLoss loss)
    {
        var own = Array.FindAll(loss.Outages, one => only is null || one.App == only.Name || one.Subject is Outage.Etcd or Outage.Ingress);
        return loss with { Outages = Array.FindAll(loss.Outages, one => own.Any(mine => mine == one || mine.Service == one.Subject)) };
    }

    private string Describe(MachineLoss loss)
    {
        var lines = loss.Outages.SelectMany(Describe).DefaultIfEmpty("  nothing goes down");
        if (loss.Warning is { } warning)
        {
            lines = lines.Append($"  Warning: {warning}");
        }

        string heading = $"If {MachineLegend.NameOf(loss.Machine, loss.Name)} fails:";
        return string.Concat(lines.Prepend(heading).Select(line => $"{PlainText.Of(line)}\n"));
    }

    private IEnumerable<string> Describe(Outage outage)
    {
        yield return $"  {outage.Subject}, {outage.Duration}: {outage.Cause}";
        if (outage is { NeedsBackup: true, Service: null })
        {
            yield return $"    Last backup: {(outage.LastBackup is { } time ? TimeText.Ago(context.Time.GetUtcNow() - time) : "none")}";
        }

        if (outage.Advice is { } advice)
        {
            yield return $"    Advice: {advice}";
        }
    }
}
