using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Tests.Fleet.Registry;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Etcd.Client.Failover;

// A watch leaves a member that keeps it open and sends nothing (README.md of Coreutil.Etcd.Client). Everything runs on one thread.
public sealed class WatchFailoverTests
{
    private static readonly TimeSpan _limit = GuardedKeys.UsualLimit;
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly SteppedTime _time = new();
    private readonly OneThread _thread = new();
    private readonly List<string> _seen = [];
    private readonly List<string> _warnings = [];
    private FakeKeys _store = null!;
    private FakeMembers _members = null!;
    private GuardedKeys _keys = null!;
    private Task _watching = Task.CompletedTask;

    [Theory]
    [InlineData(3, 1)]
    [InlineData(25, 2)]
    [InlineData(30, 2)]
    public void A_watch_passes_the_stuck_members_within_its_limit_and_gets_each_event_once(int seconds, int stuck)
    {
        var limit = TimeSpan.FromSeconds(seconds);
        Open(members: 5, limit);
        WatchEvents();
        Write("/a/1");
        Pass(_second / 10);
        _members.Stuck.UnionWith(Enumerable.Range(0, stuck));
        Write("/a/2", "/a/3");

        Pass(limit - (_second / 10));
        Assert.Equal(["/a/1", "/a/2", "/a/3"], _seen);

        _members.Stuck.Clear();
        Write("/a/4");
        Pass(limit);
        Assert.Equal(["/a/1", "/a/2", "/a/3", "/a/4"], _seen);
        Assert.Empty(_warnings);
    }

    [Fact]
    public void A_watch_from_now_on_that_has_had_no_event_loses_none_when_it_moves()
    {
        Open();
        WatchEvents();
        _members.Stuck.Add(0);
        Write("/a/_hidden", "/a/1");

        Pass(_limit);

        Assert.Equal(["/a/1"], _seen);
    }

    [Fact]
    public void Quiet_watches_at_a_healthy_member_stay_open_and_share_one_read_in_15_seconds()
    {
        Open();
        WatchTree("/a");
        WatchTree("/b");
        _members.Asked.Clear();

        Pass(TimeSpan.FromSeconds(61));

        Assert.Equal(Enumerable.Repeat("get 0", 4), _members.Asked);
        Assert.Equal(["listed", "listed"], _seen);
    }

    // The heartbeats of a fleetd are such writes.
    [Fact]
    public void A_client_that_writes_twice_within_the_limit_sends_no_check()
    {
        Open();
        WatchTree("/a");
        _members.Asked.Clear();

        for (int beat = 0; beat < 10; beat++)
        {
            Pass((_limit / 2) + _second);
            _thread.Run(() => _ = _keys.SetAsync("/beat", "", new(), CancellationToken.None));
        }

        Assert.Empty(_members.Asked);
    }

    [Fact]
    public void The_watch_of_a_directory_follows_a_failed_request_at_once_and_without_a_listing()
    {
        Open();
        WatchTree("/a");
        _members.Stuck.Add(0);
        Write("/a/1");

        _thread.Run(() => _members.Choice.Leave(0));
        Pass(_second);

        Assert.Equal(["listed", "/a/1"], _seen);
    }

    // A recursive watch of upstream etcd 2.3 does not find past events of the key itself.
    [Fact]
    public void A_single_key_is_read_again_at_the_next_member()
    {
        Open();
        WatchTree("/a/0");
        _members.Stuck.Add(0);

        Pass(_limit);

        Assert.Equal(["listed", "listed"], _seen);
        Assert.Equal("wait 1", _members.Asked[^1]);
    }

    [Fact]
    public void A_watch_waits_for_its_only_endpoint_and_says_so_once_in_each_outage()
    {
        Open(members: 1);
        WatchEvents();
        for (int outage = 1; outage <= 2; outage++)
        {
            _members.Stuck.Add(0);
            Write($"/a/{outage}");
            Pass(4 * _limit);
            Assert.Equal((outage - 1, outage), (_seen.Count, _warnings.Count));

            _members.Stuck.Clear();
            Pass(_limit);
        }

        Assert.Equal(["/a/1", "/a/2"], _seen);
        Assert.StartsWith("the watch of /a is waiting for an etcd member that is up to date: ", _warnings[0], StringComparison.Ordinal);
    }

    [Fact]
    public void After_an_outage_of_all_members_a_directory_is_listed_again()
    {
        Open();
        WatchTree("/a");
        _members.Stuck.UnionWith([0, 1, 2]);
        Pass(2 * _limit);
        _members.Stuck.Clear();

        Pass(_limit);

        Assert.Equal(["listed", "listed"], _seen);
    }

    [Fact]
    public void A_watch_does_not_continue_in_a_store_that_has_lost_its_changes()
    {
        Open();
        Write("/b", "/c");
        WatchTree("/a");
        WatchEvents();
        _members.Stuck.Add(0);
        _store.LoseEverything();
        Write("/a/new");

        Pass(_limit);

        Assert.Equal(["listed", "listed"], _seen);
        Assert.IsType<EtcdUnavailableException>(_watching.Exception?.InnerException);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_watch_skips_a_cleared_history_only_as_far_as_it_is_known_to_be_quiet(bool isEventCleared)
    {
        Open();
        WatchEvents();
        Write("/b", "/c");
        Pass(2 * _limit);
        _members.Stuck.Add(0);
        Write("/a/1");
        _members.Oldest = (ulong)_store.History.Length + (isEventCleared ? 1UL : 0);

        Pass(_limit);

        Assert.Equal(isEventCleared ? [] : ["/a/1"], _seen);
        var failure = _watching.Exception?.InnerException as EtcdException;
        Assert.Equal(isEventCleared, failure?.Error.Code == EtcdErrorCode.EventIndexCleared);
    }

    [Fact]
    public void A_watch_that_its_member_ends_continues_at_the_next_one_but_not_for_ever()
    {
        Open();
        WatchEvents();
        _members.Ending.Add(0);
        Write("/a/1");
        Pass(_second);
        Assert.Equal(["/a/1"], _seen);

        _members.Ending.UnionWith([1, 2]);
        Pass(_second);
        Assert.Contains("unexpected EOF", _watching.Exception?.InnerException?.Message, StringComparison.Ordinal);
    }

    private void Open(int members = 3, TimeSpan? limit = null)
    {
        _thread.Run(() =>
        {
            _store = new();
            _members = new(_store, members, _time);
            _keys = new(_members, _members.Choice, limit ?? _limit, _time, _warnings.Add);
        });
        Write("/a/0");
    }

    private void Write(params string[] keys) =>
        _thread.Run(() => Array.ForEach(keys, key => _ = _store.SetAsync(key, "", new(), CancellationToken.None)));

    private void WatchEvents()
    {
        _thread.Run(() => _watching = ReadAsync());

        async Task ReadAsync()
        {
            await foreach (var together in new ResumingKeys(_keys).WatchAsync("/a", isRecursive: true, 0, CancellationToken.None))
            {
                _seen.AddRange(together.Events.Select(happened => happened.Node.Key));
            }
        }
    }

    private void WatchTree(string key)
    {
        _thread.Run(() => _watching = ReadAsync());

        async Task ReadAsync()
        {
            await foreach (var change in new KeyWatcher(_keys, _time).WatchAsync(key, CancellationToken.None))
            {
                _seen.Add(change switch
                {
                    KeyChange.Happened happened => happened.Events.Single().Node.Key,
                    KeyChange.Listed => "listed",
                    _ => "interrupted",
                });
            }
        }
    }

    private void Pass(TimeSpan duration)
    {
        var end = _time.GetUtcNow() + duration;
        for (bool isRinging = true; isRinging;)
        {
            _thread.Run(() => isRinging = _time.TryRingNext(end));
        }

        Assert.Null(_thread.Stray);
    }
}
