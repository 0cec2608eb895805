using System.Text;
using System.Text.Json;
using Coreutil.Confd.Logging;
using Coreutil.Core.Files;
using Coreutil.Core.Metrics;
using Coreutil.Etcd.Api;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>Records the results of each resource and each reload command, for the status file and /metrics.</summary>
internal sealed class StatusBoard(string backend, string? file, ILogger log, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Lock _writing = new();
    private readonly SortedDictionary<string, Tally> _resources = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, Tally> _reloads = new(StringComparer.Ordinal);

    /// <summary>The file of <c>-metrics-file</c>, or null.</summary>
    public string? MetricsFile { get; init; }

    public void Ran(ResourceFile resource, RunOutcome outcome, string? error)
    {
        lock (_gate)
        {
            var tally = Find(_resources, resource.Path, resource.Destination);
            tally.ReloadCommand = resource.ReloadCommand;
            tally.Count(outcome == RunOutcome.Replaced, error, time.GetUtcNow());
        }
    }

    public void Reloaded(string command, string? error)
    {
        lock (_gate)
        {
            Find(_reloads, command, "").Count(isUpdate: error is null, error, time.GetUtcNow());
        }
    }

    /// <summary>Forgets all other resources and commands, because the failure of a removed one would be reported for ever.</summary>
    public void Retain(IReadOnlyCollection<ResourceFile> resources)
    {
        lock (_gate)
        {
            RemoveOthers(_resources, resources.Select(resource => resource.Path));
            RemoveOthers(_reloads, resources.Select(resource => resource.ReloadCommand));
        }
    }

    /// <summary>Writes the status file and the metrics file, if they are configured. A failure is only logged.</summary>
    public void Save()
    {
        SaveMetrics();
        if (file is null)
        {
            return;
        }

        try
        {
            // Several batches may end at the same time, and all of them use the same temporary file. Write one after the other, each with the current results.
            lock (_writing)
            {
                AtomicFile.WriteAllText(file, Encoding.UTF8.GetString(Json()), Durability.OldOrNew);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log.Failed($"status file {file}: {failure.Reason()}");
        }
    }

    /// <summary>If the write fails, it removes the file, because the old values would pass for current ones.</summary>
    public void SaveMetrics()
    {
        if (MetricsFile is null)
        {
            return;
        }

        lock (_writing)
        {
            try
            {
                AtomicFile.WriteForThisBoot(MetricsFile, Encoding.UTF8.GetBytes(Metrics(hidesCommands: true)));
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                log.Failed($"metrics file {MetricsFile}: {failure.Reason()}");
                RemoveMetricsFile();
            }
        }
    }

    public void RemoveMetricsFile()
    {
        try
        {
            if (File.Exists(MetricsFile))
            {
                File.Delete(MetricsFile);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log.Failed($"metrics file {MetricsFile} cannot be removed, so its values are out of date: {failure.Reason()}");
        }
    }

    public byte[] Json() => [.. JsonWriting.CollectObject(WriteStatus, new() { Indented = true }), (byte)'\n'];

    private void WriteStatus(Utf8JsonWriter writer)
    {
        writer.WriteString("backend", backend);
        lock (_gate)
        {
            WriteAll(writer, "resources", "path", _resources);
            WriteAll(writer, "reloads", "command", _reloads);
        }
    }

    /// <summary>Returns the results in Prometheus' text format.</summary>
    /// <param name="hidesCommands">Reports a reload under each file that it belongs to, because a command may contain a password.</param>
    public string Metrics(bool hidesCommands = false)
    {
        var text = new PrometheusText();
        lock (_gate)
        {
            AppendAll(text, "resource", "dest", "updates", _resources.Values.ToLookup(tally => tally.Destination));
            if (hidesCommands)
            {
                var reloaded = _resources.Values.Where(tally => _reloads.ContainsKey(tally.ReloadCommand));
                var byFile = reloaded.ToLookup(tally => tally.Destination, tally => _reloads[tally.ReloadCommand]);
                AppendAll(text, "reload", "dest", "successes", byFile);
            }
            else
            {
                AppendAll(text, "reload", "command", "successes", _reloads.ToLookup(pair => pair.Key, pair => pair.Value));
            }
        }

        return text.ToString();
    }

    private static void RemoveOthers(SortedDictionary<string, Tally> tallies, IEnumerable<string> kept)
    {
        foreach (string name in tallies.Keys.Except(kept, StringComparer.Ordinal).ToArray())
        {
            tallies.Remove(name);
        }
    }

    private static Tally Find(SortedDictionary<string, Tally> tallies, string name, string destination)
    {
        if (!tallies.TryGetValue(name, out var tally))
        {
            tallies[name] = tally = new Tally();
        }

        tally.Destination = destination;
        return tally;
    }

    private static void WriteAll(Utf8JsonWriter writer, string title, string nameOf, SortedDictionary<string, Tally> tallies)
    {
        writer.WriteStartArray(title);
        foreach (var (name, tally) in tallies)
        {
            writer.WriteStartObject();
            writer.WriteString(nameOf, name);
            writer.WriteIfNotEmpty("dest", tally.Destination);
            writer.WriteNumber("runs", tally.Runs);
            writer.WriteNumber("updates", tally.Updates);
            writer.WriteNumber("failures", tally.Failures);
            writer.WriteString("last_run", tally.LastRun);
            if (tally.LastUpdate is { } updated)
            {
                writer.WriteString("last_update", updated);
            }

            writer.WriteString("error", tally.Error);
            writer.WriteEndObject();
        }

        writer.WriteEndArray();
    }

    /// <summary>Resources with the same destination share their samples, because no two samples may have the same labels.</summary>
    private static void AppendAll(PrometheusText text, string subject, string label, string updates, ILookup<string, Tally> tallies)
    {
        Append("runs_total", MetricType.Counter, $"Runs of the {subject}.", tally => tally.Runs);
        Append($"{updates}_total", MetricType.Counter, $"Runs of the {subject} that took effect.", tally => tally.Updates);
        Append("failures_total", MetricType.Counter, $"Runs of the {subject} that failed.", tally => tally.Failures);
        Append("failing", MetricType.Gauge, "1 if the last run failed, 0 otherwise.", tally => tally.Error is null ? 0 : 1);
        Append("last_run_seconds", MetricType.Gauge, "Seconds since 1970 of the last run.", tally => tally.LastRun.ToUnixTimeSeconds());

        void Append(string suffix, MetricType type, string help, Func<Tally, long> number)
        {
            string name = $"confd_{subject}_{suffix}";
            text.Family(name, type, help);
            foreach (var same in tallies)
            {
                text.Sample(name, type == MetricType.Counter ? same.Distinct().Sum(number) : same.Max(number), (label, same.Key));
            }
        }
    }

    private sealed class Tally
    {
        public string Destination { get; set; } = "";

        public string ReloadCommand { get; set; } = "";

        public long Runs { get; private set; }

        public long Updates { get; private set; }

        public long Failures { get; private set; }

        public DateTimeOffset LastRun { get; private set; }

        public DateTimeOffset? LastUpdate { get; private set; }

        public string? Error { get; private set; }

        public void Count(bool isUpdate, string? error, DateTimeOffset now)
        {
            Runs++;
            Updates += isUpdate ? 1 : 0;
            Failures += error is null ? 0 : 1;
            LastRun = now;
            LastUpdate = isUpdate ? now : LastUpdate;
            Error = error;
        }
    }
}
