using Coreutil.Core.Tasks;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Metrics;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "What the machines measure".
public sealed class VitalsTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("vitals").FullName;
    private readonly SteppedTime _time = new();
    private readonly RouteTraffic _traffic = new();

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void Each_writable_local_disk_counts_once()
    {
        const string Mounts = """
            1 0 8:1 / / rw shared:1 - ext4 /dev/sda1 rw
            2 1 8:1 /home /bound rw - ext4 /dev/sda1 rw
            3 1 8:2 / /srv/my\040engine\134a rw,noatime - xfs /dev/sdb rw
            4 1 7:0 / /usr ro - ext4 /dev/loop0 ro
            5 1 0:9 / /mnt rw - nfs4 server:/ rw
            6 1 0:7 / /state rw - tmpfs tmpfs rw
            7 1 0:8 / /state/fl rw - tmpfs tmpfs rw
            8 1 8:3 / /run/media/stick rw - ext4 /dev/sdc rw
            """;

        Assert.Equal(["/", "/state", @"/srv/my engine\a"], new MountedDisks("/state/fleet").Select(Mounts));
    }

    [Fact]
    public void The_size_of_a_disk_is_what_the_runtime_reports()
    {
        var disk = new MountedDisks(_directory).Measure()[0];

        Assert.Equal(new DriveInfo(disk.Path).TotalSize, disk.Size);
    }

    [Fact]
    public void A_disk_is_full_above_90_percent_and_until_it_is_down_to_88()
    {
        var uses = new Queue<int>([90, 91, 89, 88, 90]);
        var loop = new VitalsLoop(new() { StateDirectory = _directory }, () => [new("/", 1, 5, uses.Dequeue())], isMember: false, _time);

        foreach (bool isFull in (bool[])[false, true, true, false, false])
        {
            loop.Measure();
            Assert.Equal(isFull, !loop.Current.IsEmpty);
        }
    }

    [Fact]
    public void Confd_counts_only_where_it_has_run()
    {
        string file = $"{_directory}/confd.prom";
        var loop = new VitalsLoop(new() { StateDirectory = _directory, ConfdMetricsFile = file }, () => [], isMember: false, _time);
        loop.Measure();
        Assert.True(loop.Current.IsEmpty);

        File.WriteAllText(file, "confd_resource_failing{dest=\"/a\"} 0\nconfd_reload_failing{dest=\"/b\"} 1\n");
        loop.Measure();
        Assert.Equal(["/b"], loop.Current.FailingFiles);

        File.Delete(file);
        loop.Measure();
        Assert.True(loop.Current.IsConfdDown);
    }

    [Fact]
    public void The_history_continues_across_a_new_proxy_and_forgets_after_an_hour()
    {
        Count(100, 0);
        Count(110, 1);
        _time.Advance(TimeSpan.FromMinutes(2));
        Count(200, 0, process: 2);
        Assert.Equal([0, 10, 0, 200], _traffic.Read(_time.GetUtcNow())[0].Requests[^4..]);

        _time.Advance(TimeSpan.FromMinutes(58));
        Count(203, 0, process: 2);
        Assert.Equal(203, _traffic.Read(_time.GetUtcNow())[0].Requests.Sum());
    }

    [Fact]
    public async Task Only_the_beginning_and_the_end_of_a_full_disk_are_published_at_once()
    {
        using var stop = new CancellationTokenSource();
        var uses = new Queue<int>([50, 95, 96, 50]);
        var loop = new VitalsLoop(
            new() { StateDirectory = _directory }, () => [new("/", 1, uses.Dequeue(), 0), new("/srv", 1, 89, 0)], isMember: false, _time);
        List<int> published = [];

        var running = loop.RunAsync(() => published.Add(loop.Current.FullDisks.Length), stop.Token);
        for (int pause = 0; pause < 3; pause++)
        {
            await _time.PassAsync(TimeSpan.FromSeconds(15));
        }

        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(15));
        await stop.CancelAsync();
        await running.EndAsync();
        Assert.Equal([1, 0], published);
    }

    [Fact]
    public void A_route_that_was_removed_and_added_between_two_looks_counts_from_zero()
    {
        Count(100, 0);

        Count(5, 5);

        Assert.Equal(5, _traffic.Read(_time.GetUtcNow())[0].Requests[^1]);
    }

    [Fact]
    public void The_history_adds_up_the_errors_and_durations_of_a_minute()
    {
        Count(100, 10);
        Count(110, 11);
        Count(130, 13);

        var history = Assert.Single(_traffic.Read(_time.GetUtcNow()));

        Assert.Equal((30, 3, 30), (history.Requests[^1], history.Errors[^1], history.Milliseconds[^1]));
    }

    private void Count(int requests, int errors, int process = 1) =>
        _traffic.Add(process, [new("a.test", requests, errors, requests, HasInstance: true)], _time.GetUtcNow());
}
