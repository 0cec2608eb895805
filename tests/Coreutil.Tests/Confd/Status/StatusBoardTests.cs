using System.Text;
using Coreutil.Confd.Resources;

namespace Coreutil.Tests.Confd.Status;

public sealed class StatusBoardTests : IDisposable
{
    private readonly Workshop _workshop = new();
    private readonly StatusBoard _status;

    private readonly EagerTime _time = new();

    public StatusBoardTests() => _status = new StatusBoard("env", _workshop["status"], _workshop, _time);

    public void Dispose() => _workshop.Dispose();

    [Fact]
    public async Task A_failure_is_shown_until_the_resource_succeeds()
    {
        var resource = _workshop.Resource("a", "");

        _status.Ran(resource, RunOutcome.Replaced, null);
        _status.Ran(resource, RunOutcome.InSync, "no such key");
        Assert.Contains("\"error\": \"no such key\"", Json, StringComparison.Ordinal);
        await Task.Delay(TimeSpan.FromMinutes(1), _time);
        _status.Ran(resource, RunOutcome.InSync, null);

        Assert.Equal(
            $$"""
            {
              "backend": "env",
              "resources": [
                {
                  "path": "{{resource.Path}}",
                  "dest": "{{resource.Destination}}",
                  "runs": 3,
                  "updates": 1,
                  "failures": 1,
                  "last_run": "2026-01-02T03:05:05+00:00",
                  "last_update": "2026-01-02T03:04:05+00:00",
                  "error": null
                }
              ],
              "reloads": []
            }

            """,
            Json);
    }

    [Fact]
    public void Metrics_are_in_the_text_format_of_Prometheus()
    {
        var resource = _workshop.Resource("a", "") with { Destination = "/a\\\"b\n" };
        _status.Ran(resource, RunOutcome.Replaced, null);
        _status.Ran(resource, RunOutcome.InSync, "no such key");
        _status.Ran(resource, RunOutcome.Pending, "no such key");
        _status.Reloaded("true", null);
        _status.Reloaded("true", "exit status 1");
        _status.Reloaded("true", null);

        Assert.Equal(
            """
            # TYPE confd_resource_runs_total counter
            confd_resource_runs_total{dest="/a\\\"b\n"} 3
            # TYPE confd_resource_updates_total counter
            confd_resource_updates_total{dest="/a\\\"b\n"} 1
            # TYPE confd_resource_failures_total counter
            confd_resource_failures_total{dest="/a\\\"b\n"} 2
            # TYPE confd_resource_failing gauge
            confd_resource_failing{dest="/a\\\"b\n"} 1
            # TYPE confd_resource_last_run_seconds gauge
            confd_resource_last_run_seconds{dest="/a\\\"b\n"} 1767323045
            # TYPE confd_reload_runs_total counter
            confd_reload_runs_total{command="true"} 3
            # TYPE confd_reload_successes_total counter
            confd_reload_successes_total{command="true"} 2
            # TYPE confd_reload_failures_total counter
            confd_reload_failures_total{command="true"} 1
            # TYPE confd_reload_failing gauge
            confd_reload_failing{command="true"} 0
            # TYPE confd_reload_last_run_seconds gauge
            confd_reload_last_run_seconds{command="true"} 1767323045

            """,
            string.Join('\n', _status.Metrics().Split('\n').Where(line => !line.StartsWith("# HELP ", StringComparison.Ordinal))));
    }

    [Fact]
    public void The_metrics_file_has_each_destination_once_and_no_command()
    {
        var status = new StatusBoard("env", null, _workshop, _time) { MetricsFile = _workshop["metrics"] };
        var resource = _workshop.Resource("a", "", "reload_cmd = \"reload --password secret\"") with { Destination = "/a" };
        status.Ran(resource, RunOutcome.Replaced, null);
        status.Ran(resource with { Path = "other.toml" }, RunOutcome.InSync, "no such key");
        status.Reloaded(resource.ReloadCommand, "exit status 1");

        status.Save();

        string[] lines = _workshop.Read("metrics").Split('\n');
        Assert.Contains("confd_resource_runs_total{dest=\"/a\"} 2", lines);
        Assert.Contains("confd_resource_failing{dest=\"/a\"} 1", lines);
        Assert.Contains("confd_reload_failures_total{dest=\"/a\"} 1", lines);
        Assert.DoesNotContain("secret", _workshop.Read("metrics"), StringComparison.Ordinal);
    }

    [Fact]
    public void An_unwritable_status_file_is_reported_and_stops_nothing()
    {
        _status.Save();
        Assert.Equal(Json, _workshop.Read("status"));

        new StatusBoard("env", _workshop["none/status"], _workshop, TimeProvider.System).Save();

        Assert.Contains(_workshop.Log, line => line.StartsWith($"status file {_workshop["none/status"]}: ", StringComparison.Ordinal));
    }

    private string Json => Encoding.UTF8.GetString(_status.Json());
}
