using Coreutil.Proxy.Backends;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md, "Stops"
public sealed class BackendPoolTests
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);
    private readonly SteppedTime _time = new();
    private readonly BackendPool _pool;
    private readonly Backend _backend;

    public BackendPoolTests()
    {
        _time.Advance(TimeSpan.FromSeconds(1));
        (_pool, _backend) = (new(_time), new("127.0.0.1:1", _ => { }, _time));
        _pool.Replace([_backend], isDraining: false);
    }

    [Fact]
    public async Task A_client_waits_for_the_successor_of_each_drain()
    {
        for (int drain = 0; drain < 2; drain++)
        {
            _pool.Replace([], isDraining: true);
            var client = _pool.UseAsync(Task.FromResult, client: null, ProxyBench.Cancel);
            await PassAsync(seconds: 120);
            _pool.Replace([], isDraining: false);
            await PassAsync(seconds: 29);
            Assert.False(_pool.IsDown);

            _pool.Replace([_backend], isDraining: false);
            _time.Advance(_poll);

            Assert.Same(_backend, await client);
        }
    }

    [Theory]
    [InlineData(true, 301)]
    [InlineData(false, 31)]
    public async Task The_wait_ends_without_a_successor(bool keepsDraining, int seconds)
    {
        _pool.Replace([], isDraining: true);
        _pool.Replace([], keepsDraining);
        var client = _pool.UseAsync(Task.FromResult, client: null, ProxyBench.Cancel);

        await PassAsync(seconds - 2);
        _time.Advance(TimeSpan.FromSeconds(2));

        await Eventually.IsTrueAsync(HasEndedLater, "the client still waits");
        await Assert.ThrowsAsync<UnreachableException>(() => client);
        Assert.Equal(!keepsDraining, _pool.IsDown);

        bool HasEndedLater()
        {
            _time.Advance(_poll);
            return client.IsCompleted;
        }
    }

    [Fact]
    public void The_stop_of_an_instance_that_has_not_served_makes_nobody_wait()
    {
        _pool.Replace([], isDraining: false);
        _time.Advance(TimeSpan.FromSeconds(11));

        _pool.Replace([], isDraining: true);

        Assert.True(_pool.IsDown);
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(11, true)]
    public void Clients_wait_ten_seconds_for_the_restart_of_the_only_instance(int seconds, bool isDown)
    {
        _pool.Replace([], isDraining: false);

        _time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(isDown, _pool.IsDown);
    }

    [Fact]
    public async Task An_instance_gets_its_turn_again_only_when_it_has_answered()
    {
        var other = new Backend("127.0.0.1:2", _ => { }, _time);
        var answer = new TaskCompletionSource<bool>();
        var waiting = _pool.UseAsync(_ => answer.Task, client: null, ProxyBench.Cancel);
        _pool.Replace([_backend, other], isDraining: false);

        Assert.Equal([other, other], [await ChooseAsync(), await ChooseAsync()]);
        answer.SetResult(true);
        await waiting;
        Assert.NotSame(await ChooseAsync(), await ChooseAsync());

        Task<Backend> ChooseAsync() => _pool.UseAsync(Task.FromResult, client: null, ProxyBench.Cancel);
    }

    [Fact]
    public async Task A_refused_connection_is_tried_again()
    {
        var attempts = new Queue<Task<string>>([Task.FromException<string>(new UnreachableException()), Task.FromResult("connected")]);

        var client = _pool.UseAsync(_ => attempts.Dequeue(), client: null, ProxyBench.Cancel);
        _time.Advance(_poll);

        Assert.Equal("connected", await client.Soon());
    }

    // The first output of SplitMix64, and the beginning of the SHA-256 of "abc".
    [Fact]
    public void The_scores_of_the_affinity_are_the_same_in_each_release() =>
        Assert.Equal((0xe220a8397b1dcdaf, 0xeacf018fbf1678ba), (Affinity.Score(0x9e3779b97f4a7c14, 1), Affinity.KeyOf("abc")));

    [Fact]
    public void A_long_drain_outlasts_further_tables()
    {
        _pool.Replace([], isDraining: true);
        _time.Advance(TimeSpan.FromMinutes(1));

        _pool.Replace([], isDraining: true);
        _time.Advance(TimeSpan.FromMinutes(1));

        Assert.False(_pool.IsDown);
    }

    /// <summary>Fails if the client gives up in this time.</summary>
    private async Task PassAsync(int seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        await _time.PassRestAsync(_poll);
        await _time.UntilAwaitedAsync(_poll);
    }
}
