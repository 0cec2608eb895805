using System.Net;
using System.Net.Sockets;
using Coreutil.Proxy.Backends;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md. The port of the instance refuses connections until a test listens on it.
public sealed class BackendTests : IDisposable
{
    private readonly Socket _instance = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly SteppedTime _time = new();
    private readonly List<string> _log = [];
    private readonly Backend _backend;

    public BackendTests()
    {
        _instance.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _time.Advance(TimeSpan.FromSeconds(1));
        _backend = new($"{_instance.LocalEndPoint}", _log.Add, _time);
    }

    public void Dispose() => _instance.Dispose();

    [Fact]
    public async Task An_instance_that_refuses_is_logged_once_and_avoided_for_five_seconds()
    {
        await Assert.ThrowsAsync<UnreachableException>(_backend.ConnectAsync);
        await Assert.ThrowsAsync<UnreachableException>(_backend.ConnectAsync);

        Assert.Equal((1, int.MaxValue), (_log.Count, _backend.Cost));
        _time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(0, _backend.Cost);
    }

    [Fact]
    public async Task A_withdrawn_instance_that_has_closed_its_port_may_finish_its_work()
    {
        _instance.Listen();
        await using var connection = await _backend.ConnectAsync();
        using var served = await _instance.AcceptAsync(Cancel);
        _instance.Close();

        await _backend.CloseIfDeadAsync();

        await served.SendAsync(new byte[1], Cancel);
        Assert.Equal(1, await connection.ReadAsync(new byte[1], Cancel).Soon());
    }

    [Fact]
    public async Task The_clients_of_a_withdrawn_instance_on_a_silent_machine_are_cut_off()
    {
        // The first connection fills the queue, so the kernel ignores the later ones.
        _instance.Listen(backlog: 0);
        await using var connection = await _backend.ConnectAsync();
        Assert.True(_instance.Poll(Eventually.Timeout, SelectMode.SelectRead));

        await _time.PassUntilAsync(_backend.CloseIfDeadAsync(), TimeSpan.FromSeconds(1));

        await Assert.ThrowsAsync<IOException>(() => connection.ReadAsync(new byte[1], Cancel).Soon());
    }

    [Fact]
    public async Task A_frozen_instance_gets_no_new_connection()
    {
        using var client = _backend.CreateClient();
        using var request = new HttpRequestMessage(HttpMethod.Get, _backend.Origin);
        _backend.SetFrozen(true);

        var failure = await Assert.ThrowsAsync<HttpRequestException>(() => client.SendAsync(request, Cancel));

        Assert.Matches("reads no requests", failure.Message);
    }

    [Theory]
    [InlineData(299, true)]
    [InlineData(300, false)]
    public void A_connection_expires_by_the_time_of_its_response_even_before_a_sweep(int idleMilliseconds, bool isReused)
    {
        using var client = _backend.CreateClient();
        using var response = new HttpResponseMessage();
        client.OnResponse(response);
        _time.Advance(TimeSpan.FromMilliseconds(500));

        _backend.IdleClients.Return(client);
        _time.Advance(TimeSpan.FromMilliseconds(idleMilliseconds));

        Assert.Same(isReused ? client : null, _backend.IdleClients.TryTake(isRepeatable: true));
    }

    [Fact]
    public async Task A_table_without_the_instance_of_a_silent_machine_cuts_its_clients_off()
    {
        _instance.Listen(backlog: 0);
        var (set, backend) = Serve();
        await using var connection = await backend.ConnectAsync();
        Assert.True(_instance.Poll(Eventually.Timeout, SelectMode.SelectRead));

        set.Replace(TableOf());

        var end = Assert.ThrowsAsync<IOException>(() => connection.ReadAsync(new byte[1], Cancel).Soon());
        await _time.PassUntilAsync(end, TimeSpan.FromSeconds(1));
    }

    [Fact]
    public async Task An_instance_that_has_refused_is_reported_and_still_serves_if_it_is_the_only_one()
    {
        var (set, backend) = Serve();
        var pool = new BackendPool(_time);
        pool.Replace([backend], isDraining: false);

        await Assert.ThrowsAsync<UnreachableException>(backend.ConnectAsync);

        Assert.Equal([$"{_instance.LocalEndPoint}"], set.FindUnreachable());
        Assert.Same(backend, await pool.UseAsync(Task.FromResult, new(IPAddress.Loopback, "", HasAffinity: true), Cancel).Soon());
    }

    [Fact]
    public async Task An_instance_is_reported_when_an_open_connection_loses_its_packets_but_not_while_it_only_reads_nothing()
    {
        const int LowestTtl = 21;
        var (set, backend) = Serve();
        _instance.Listen();
        await using var connection = await backend.ConnectAsync();
        using var accepted = await _instance.AcceptAsync(Cancel);
        await connection.WriteAsync(new byte[1], Cancel);
        Assert.False(IsReported());

        // With IP_MINTTL of ip(7), the kernel drops every further packet of this connection.
        accepted.SetRawSocketOption((int)ProtocolType.IP, LowestTtl, BitConverter.GetBytes(255));
        await connection.WriteAsync(new byte[1], Cancel);

        await Eventually.IsTrueAsync(IsReported, "the silence is not noticed");

        bool IsReported()
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return set.FindUnreachable() is [_];
        }
    }

    [Fact]
    public void A_stopping_instance_without_clients_is_drained_at_once()
    {
        var (set, _) = Serve();

        set.Replace(TableOf() with { Stopping = new() { [$"{_instance.LocalEndPoint}"] = TimeSpan.Zero } });

        Assert.Single(set.Drained);
    }

    [Fact]
    public async Task An_instance_has_clients_while_it_has_a_connection_or_a_request()
    {
        _instance.Listen();
        await using (await _backend.ConnectAsync())
        {
            Assert.True(_backend.HasClients);
        }

        Assert.False(_backend.HasClients);
        _backend.Drain.Enter();
        Assert.True(_backend.HasClients);
    }

    [Fact]
    public void An_idle_connection_goes_to_only_one_request()
    {
        using var client = _backend.CreateClient();
        using var response = new HttpResponseMessage();
        client.OnResponse(response);

        _backend.IdleClients.Return(client);

        Assert.Same(client, _backend.IdleClients.TryTake(isRepeatable: false));
        Assert.Null(_backend.IdleClients.TryTake(isRepeatable: false));
    }

    private (BackendSet Set, Backend Backend) Serve()
    {
        string[] endpoints = [$"{_instance.LocalEndPoint}"];
        var set = new BackendSet(_log.Add, _time);
        set.Replace(TableOf(endpoints));
        return (set, set.Select(endpoints)[0]);
    }
}
