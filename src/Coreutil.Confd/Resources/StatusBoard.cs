using System.Buffers;
using System.Text;
using System.Text.Json;
using Coreutil.Confd.Logging;
using Coreutil.Core.Files;
using Coreutil.Core.Metrics;
using Microsoft.Extensions.Logging;

namespace Coreutil.Confd.Resources;

/// <summary>Records the results of each resource and each reload command, for the status file and /metrics.</summary>
internal sealed class StatusBoard(string backend, string? file, ILogger log, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly Lock _writing = new();
    private readonly SortedDictionary<string, Tally> _resources = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, Tally> _reloads = new(StringComparer.Ordinal);

    public void Ran(ResourceFile resource, RunOutcome outcome, string? error)
    {
        lock (_gate)
        {
            Find(_resources, resource.Path, resource.Destination).Count(outcome == RunOutcome.Replaced, error, time.GetUtcNow());
        }
    }

    public void Reloaded(string command, string? error)
    {
        lock (_gate)
        {
            Find(_reloads, command, "").Count(isUpdate: error is null, error, time.GetUtcNow());
        }
    }

    /// <summary>Writes the status file, if one is configured. A failure is only logged.</summary>
    public void Save()
    {
        if (file is null)
        {
            return;
        }

        try
        {
            // Several batches may end at the same time, and all of them use the same temporary file. Write one after the other, each with the current results.
            lock (_writing)
            {
                AtomicFile.WriteAllText(file, Encoding.UTF8.GetString(Json()));
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            log.Failed($"status file {file}: {failure.Reason()}");
        }
    }

    public byte[] Json()
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = true }))
        {
            writer.WriteStartObject();
            writer.WriteString("backend", backend);
            lock (_gate)
            {
                WriteAll(writer, "resources", "path", _resources);
                WriteAll(writer, "reloads", "command", _reloads);
            }

            writer.WriteEndObject();
        }

        buffer.Write("\n"u8);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Returns the results in Prometheus' text format.</summary>
    public string Metrics()
    {
        var text = new PrometheusText();
        lock (_gate)
        {
            AppendAll(text, "confd_resource", "dest", "updates", _resources.Values.Select(tally => (tally.Destination, tally)));
            AppendAll(text, "confd_reload", "command", "successes", _reloads.Select(pair => (pair.Key, pair.Value)));
        }

        return text.ToString();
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
            if (tally.Destination.Length > 0)
            {
                writer.WriteString("dest", tally.Destination);
            }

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

    private static void AppendAll(
        PrometheusText text, string subject, string label, string updates, IEnumerable<(string Name, Tally Tally)> tallies)
    {
        var all = tallies.ToArray();
        Append(text, $"{subject}_runs_total", MetricType.Counter, label, all, tally => tally.Runs);
        Append(text, $"{subject}_{updates}_total", MetricType.Counter, label, all, tally => tally.Updates);
        Append(text, $"{subject}_failures_total", MetricType.Counter, label, all, tally => tally.Failures);
        Append(text, $"{subject}_failing", MetricType.Gauge, label, all, tally => tally.Error is null ? 0 : 1);
        Append(text, $"{subject}_last_run_seconds", MetricType.Gauge, label, all, tally => tally.LastRun.ToUnixTimeSeconds());
    }

    private static void Append(
        PrometheusText text, string name, MetricType type, string label, (string Name, Tally Tally)[] tallies, Func<Tally, long> number)
    {
        text.Family(name, type);
        foreach (var (of, tally) in tallies)
        {
            text.Sample(name, number(tally), (label, of));
        }
    }

    private sealed class Tally
    {
        public string Destination { get; set; } = "";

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
