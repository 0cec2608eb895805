using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net.Sockets;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Fleet.Containers;

// The list of containers must stay correct while Docker stops and returns.
public sealed class DockerContainersTests : IAsyncDisposable
{
    private static readonly ImmutableHashSet<string> _app = ["app"];
    private readonly string _directory = Directory.CreateTempSubdirectory("docker").FullName;
    private readonly ConcurrentDictionary<string, string> _states = new(StringComparer.Ordinal);
    private readonly ConcurrentQueue<string> _asked = new();
    private readonly RecordedLog _log = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly DockerContainers _containers;
    private readonly Task _running;
    private FleetApiServer? _docker;
    private HttpResponse? _events;
    private bool _keepsEvents = true;

    public DockerContainersTests()
    {
        _containers = new(EngineSocket.OfDocker(Address), _time, _log);
        _running = _containers.RunAsync(_stop.Token);
    }

    private Uri Address => new($"unix://{_directory}/docker.sock");

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _containers.Dispose();
        await (_docker?.DisposeAsync() ?? default);
        _stop.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task The_first_container_is_followed_even_if_the_loop_wakes_at_once()
    {
        var contacted = Waiting.NewSignal();
        using var containers = new DockerContainers(new(ContainerEngine.Docker, "test", Refuse), _time, _log);
        await Task.Run(BeginLoop, _stop.Token);

        containers.Follow(_app);

        await Eventually.IsTrueAsync(() => contacted.Task.IsCompleted, "Docker is never asked");

        // With a token, the semaphore would wake the loop through the thread pool. The loop ends in a pause of the stepped clock.
        void BeginLoop()
        {
            SynchronizationContext.SetSynchronizationContext(new InlineContext());
            _ = containers.RunAsync(CancellationToken.None);
        }

        ValueTask<Stream> Refuse(CancellationToken cancel)
        {
            contacted.TrySetResult();
            throw new IOException("refused");
        }
    }

    [Fact]
    public async Task A_container_is_known_while_Docker_answers_and_each_loss_is_logged_once()
    {
        _states["app"] = "running";
        await StartDockerAsync();
        for (int time = 1; time <= 2; time++)
        {
            await UntilAsync("running");
            _states["app"] = "exited";
            await TellAsync("die", "app");
            await UntilAsync("exited");
            _states["app"] = "running";
            await TellAsync("start", "app");
            await UntilAsync("running");

            await _docker!.DisposeAsync();
            await UntilAsync(null);
            await _time.PassAsync(TimeSpan.FromSeconds(2));
            await _time.PassAsync(TimeSpan.FromSeconds(2));
            await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(2));
            Assert.Equal(time, _log.Count("Docker does not answer"));
            await StartDockerAsync();
            await _time.PassAsync(TimeSpan.FromSeconds(2));
        }
    }

    [Fact]
    public async Task An_engine_hangs_only_if_a_unit_needs_it_and_it_takes_connections_without_answering()
    {
        using var containers = new DockerContainers(EngineSocket.OfDocker(Address), _time, _log);
        containers.Follow(_app);
        Assert.False(await containers.IsHungAsync(_stop.Token));

        using (var silent = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            silent.Bind(new UnixDomainSocketEndPoint(Address.LocalPath));
            silent.Listen(backlog: 1);

            // The later attempts find the socket's queue full.
            for (int attempt = 0; attempt < 5; attempt++)
            {
                var asking = containers.IsHungAsync(_stop.Token);
                await Task.WhenAny(asking, Task.Delay(50, _stop.Token));
                _time.Advance(TimeSpan.FromSeconds(5));
                Assert.True(await asking);
            }

            containers.Follow([]);
            Assert.False(await containers.IsHungAsync(_stop.Token));
        }

        await StartDockerAsync();
        containers.Follow(_app);
        Assert.False(await containers.IsHungAsync(_stop.Token));
    }

    [Fact]
    public async Task Only_containers_of_units_are_requested()
    {
        _states["app"] = "running";
        _states["other"] = "running";
        await StartDockerAsync();
        Assert.Empty(_asked);
        await UntilAsync("running");
        await TellAsync("start", "other");
        _states["app"] = "exited";
        await TellAsync("die", "app");
        await UntilAsync("exited");
        Assert.DoesNotContain("other", _asked);

        await Eventually.IsTrueAsync(() => _containers.Follow(["other"]).ContainsKey("other"), "the other container is not read");
        Assert.DoesNotContain("app", _containers.Follow(["other"]).Keys);
    }

    // A unit may refer to a container by a prefix of its ID.
    [Fact]
    public async Task A_container_can_be_found_by_its_ID()
    {
        _states["0123"] = "running";
        await StartDockerAsync();
        await Eventually.IsTrueAsync(() => _containers.Follow(["0123"]).ContainsKey("0123"), "the container is not read");
        _states["0123"] = "exited";
        await TellAsync("die", "app");
        await Eventually.IsTrueAsync(() => _containers.Follow(["0123"])["0123"].Status == "exited", "the event is not its own");
    }

    // A busy Docker does not answer for a container while it starts it.
    [Fact]
    public async Task A_container_without_an_answer_is_requested_again()
    {
        _states["app"] = "starting";
        await StartDockerAsync();
        _containers.Follow(_app);
        await Eventually.IsTrueAsync(() => _asked.Count == 1, "the container is not asked for");
        _time.Advance(TimeSpan.FromSeconds(5));
        await Eventually.IsTrueAsync(() => _asked.Count == 2, "the container is not asked for again");
        _states["app"] = "running";
        _time.Advance(TimeSpan.FromSeconds(5));
        await UntilAsync("running");
        Assert.Equal(0, _log.Count("Docker does not answer"));
    }

    [Fact]
    public async Task A_renamed_container_is_known_only_by_its_new_name()
    {
        _states["app"] = "running";
        await StartDockerAsync();
        await UntilAsync("running");
        _states.Clear();
        _states["app-old"] = "running";
        await TellAsync("rename", "app-old");
        await UntilAsync(null);

        await Eventually.IsTrueAsync(() => _containers.Follow(["app-old"]).ContainsKey("app-old"), "the new name is not known");
        _states.Clear();
        _states["app"] = "running";
        await TellAsync("rename", "app");
        await Eventually.IsTrueAsync(() => _containers.Follow(["app-old"]).IsEmpty, "the old name is known");
    }

    // The state of a container may change while the list does not follow it.
    [Fact]
    public async Task A_container_is_read_again_when_it_is_followed_again()
    {
        _states["app"] = "running";
        await StartDockerAsync();
        await UntilAsync("running");
        Assert.Empty(_containers.Follow([]));
        _states["app"] = "exited";
        Assert.Empty(_containers.Follow(_app));
        await UntilAsync("exited");
    }

    [Fact]
    public async Task A_late_answer_for_a_container_that_is_no_longer_followed_is_ignored()
    {
        _states["app"] = "running";
        _states["other"] = "running";
        await StartDockerAsync();
        _containers.Follow(_app);
        await Eventually.IsTrueAsync(() => _containers.Follow(["other"]).ContainsKey("other"), "the other container is not read");
        Assert.DoesNotContain("app", _containers.Follow(["other"]).Keys);
    }

    [Fact]
    public async Task A_removed_container_is_no_longer_known()
    {
        _states["app"] = "running";
        await StartDockerAsync();
        await UntilAsync("running");
        _states.Clear();
        await TellAsync("destroy", "app");
        await UntilAsync(null);
        Assert.Equal("app: no such container", await _containers.DescribeAsync("app", TestContext.Current.CancellationToken));
    }

    // Podman 4.3 sends the event of a health check before it saves the result.
    [Fact]
    public async Task A_container_of_Podman_is_read_once_more_after_a_health_check()
    {
        _states["app"] = "running";
        await StartDockerAsync();
        using var podman = new DockerContainers(EngineSocket.OfDocker(Address) with { Engine = ContainerEngine.Podman }, _time, _log);
        var running = podman.RunAsync(_stop.Token);
        await Eventually.IsTrueAsync(() => podman.Follow(_app).ContainsKey("app"), "the container is not read");
        _states["app"] = "paused";
        await TellAsync("health_status", "app");
        await Eventually.IsTrueAsync(() => podman.Follow(_app)["app"].Status == "paused", "the event is ignored");

        _states["app"] = "exited";
        await _time.PassAsync(TimeSpan.FromSeconds(1));

        await Eventually.IsTrueAsync(() => podman.Follow(_app)["app"].Status == "exited", "the container is not read again");
        await _stop.CancelAsync();
        await running.EndAsync();
    }

    [Fact]
    public async Task A_Podman_that_keeps_no_events_is_logged_once()
    {
        _keepsEvents = false;
        await StartDockerAsync();
        using var podman = new DockerContainers(EngineSocket.OfDocker(Address) with { Engine = ContainerEngine.Podman }, _time, _log);
        var running = podman.RunAsync(_stop.Token);
        podman.Follow(_app);

        await _time.PassAsync(TimeSpan.FromSeconds(2));
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(2));

        Assert.Equal((1, 0), (_log.Count("Podman does not answer"), _log.Count("Podman answers")));
        await _stop.CancelAsync();
        await running.EndAsync();
    }

    [Fact]
    public async Task A_failure_of_the_engine_is_no_answer_about_a_container()
    {
        _states["app"] = "running";
        _containers.Follow(_app);
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(2));
        Assert.True(_containers.IsUnasked("app"));
        await Assert.ThrowsAsync<IOException>(() => _containers.FindRunningAsync("app", _stop.Token));

        await StartDockerAsync();
        _time.Advance(TimeSpan.FromSeconds(2));
        await UntilAsync("running");

        Assert.False(_containers.IsUnasked("app"));
        Assert.Equal("running", _containers.FindKnown("app")?.Status);
    }

    [Fact]
    public async Task Only_a_running_container_has_a_process_to_enter()
    {
        (_states["app"], _states["old"]) = ("running", "exited");
        await StartDockerAsync();

        Assert.Equal(new RunningContainer(ContainerEngine.Docker, "0123", 42), await _containers.FindRunningAsync("app", _stop.Token));
        Assert.Null(await _containers.FindRunningAsync("old", _stop.Token));
        Assert.Null(await _containers.FindRunningAsync("missing", _stop.Token));
    }

    private Task UntilAsync(string? status) => Eventually.IsTrueAsync(
        () => _containers.Follow(_app).GetValueOrDefault("app")?.Status == status,
        $"the container is not {status ?? "gone"}");

    private async Task StartDockerAsync()
    {
        _events = null;
        _docker = await FleetApiServer.StartAsync(new FleetConfig { Listen = [Address] }, AnswerAsync, NullLogger.Instance, CancellationToken.None);
    }

    private async Task TellAsync(string action, string name)
    {
        await Eventually.IsTrueAsync(() => _events is not null, "the events are not requested");
        await _events!.WriteAsync(
            $$$$"""{"Type":"container","Action":"{{{{action}}}}","Actor":{"ID":"0123","Attributes":{"name":"{{{{name}}}}"}}}""" + "\n");
        await _events!.Body.FlushAsync();
    }

    private async Task AnswerAsync(HttpContext http)
    {
        string[] path = http.Request.Path.Value!.Split('/');
        http.Response.ContentType = "application/json";
        switch (path)
        {
            case [.., "_ping"]:
                await http.Response.WriteAsync("OK");
                break;
            case [.., "events"] when !_keepsEvents:
                break;
            case [.., "events"]:
                await http.Response.StartAsync();
                await http.Response.Body.FlushAsync();
                _events = http.Response;
                await Task.Delay(Timeout.InfiniteTimeSpan, http.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                break;
            case [.., "containers", var name, "json"] when _states.GetValueOrDefault(name) == "starting":
                _asked.Enqueue(name);
                await Task.Delay(Timeout.InfiniteTimeSpan, http.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                break;
            case [.., "containers", var name, "json"] when _states.TryGetValue(name, out string? status):
                _asked.Enqueue(name);
                int pid = status == "running" ? 42 : 0;
                await http.Response.WriteAsync(
                    $$$"""{"Id":"0123","Name":"/{{{name}}}","State":{"Pid":{{{pid}}},"Status":"{{{status}}}"}}""");
                break;
            default:
                http.Response.StatusCode = StatusCodes.Status404NotFound;
                await http.Response.WriteAsync("""{"message":"No such container"}""");
                break;
        }
    }

    private sealed class InlineContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state) => d(state);
    }
}
