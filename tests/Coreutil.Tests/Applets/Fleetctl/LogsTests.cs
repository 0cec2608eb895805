using System.Collections.Concurrent;
using System.Threading.Channels;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Journals;
using Coreutil.Units;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class LogsTests
{
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, "\e[31mred\e]0;x\a\u009b")]
    [InlineData(true, "red?]0;x??")]
    public async Task Lines_have_a_prefix_and_a_terminal_gets_no_control_characters(bool isTerminal, string text)
    {
        Place("all.service", "m2", "m1");
        Place("b.service", "m1");
        _api.OpenJournal = (_, _) => AsyncEnumerable.Repeat("\e[31mred\e]0;x\a\u009b", 1);

        Assert.Equal(0, await new UnitLogs(_api, _screen.Context with { OutTerminal = isTerminal ? new(80, false) : null }, ["a*", "b"], "").PrintAsync(new(1), Cancel));
        Assert.Equal($"all.service m1 | {text}\nall.service m2 | {text}\nb.service m1   | {text}\n", _screen.Output);
    }

    [Fact]
    public async Task Few_journals_are_open_at_once_and_a_silent_machine_fails_alone()
    {
        Place("a.service", [.. Enumerable.Range(10, 20).Select(number => $"m{number}")]);
        int opened = 0;
        _api.OpenJournal = (_, _) => opened++ == 0 ? Channel.CreateUnbounded<string>().Reader.ReadAllAsync(Cancel) : AsyncEnumerable.Repeat("x", 1);

        var printing = Logs("a").PrintAsync(new(1), Cancel);
        Assert.Equal(UnitLogs.MostRead, opened);
        await _screen.Time.PassAsync(Observation.Patience);

        Assert.Equal(1, await printing.Soon());
        Assert.Equal(string.Concat(Enumerable.Range(11, 19).Select(number => $"a.service m{number} | x\n")), _screen.Output);
        Assert.Equal("Unable to read a.service m10: fleetd did not answer in time\n", _screen.Error);
    }

    [Fact]
    public async Task Missing_journals_and_too_many_followed_ones_are_errors()
    {
        Place("a.service", [.. Enumerable.Range(0, UnitLogs.MostFollowed + 1).Select(number => $"m{number}")]);
        Place("idle.service");

        await Assert.ThrowsAsync<FleetApiException>(() => Logs("a").PrintAsync(new(1, IsFollowing: true), Cancel).Soon());
        await Assert.ThrowsAsync<FleetApiException>(() => Logs("a", "typo").PrintAsync(new(1), Cancel));
        Assert.Equal(1, await Logs("a", "idle").PrintAsync(new(1), Cancel));
        Assert.Equal(1, await Logs("i*").PrintAsync(new(1), Cancel));
        Assert.Equal(0, await Logs("*").PrintAsync(new(1), Cancel));
        _api.HasAdditions = false;
        Assert.Equal(1, await Logs("a").PrintAsync(new(1), Cancel));
    }

    // The cause of a failed deployment or move is on a machine that the unit has left.
    [Theory]
    [InlineData(false, false, "", "m2")]
    [InlineData(true, true, "", "m1 m2")]
    [InlineData(true, false, "", "m1")]
    [InlineData(true, false, "m2", "m2")]
    [InlineData(true, true, "m1", "m1")]
    public async Task The_machine_that_a_unit_has_left_is_read_too(bool exists, bool hadTrouble, string machine, string expected)
    {
        if (exists)
        {
            Place("a.service", "m1");
        }

        _api.Departures["a.service"] = new("m2", hadTrouble);
        _api.OpenJournal = (_, _) => AsyncEnumerable.Repeat("x", 1);

        Assert.Equal(0, await new UnitLogs(_api, _screen.Context, ["a"], machine).PrintAsync(new(1), Cancel));
        Assert.Equal(string.Concat(expected.Split(' ').Select(id => $"a.service {id} | x\n")), _screen.Output);
    }

    [Fact]
    public async Task An_unreachable_former_machine_does_not_fail_the_logs_of_a_running_unit()
    {
        Place("a.service", "m1");
        _api.Departures["a.service"] = new("m2", HadTrouble: true);
        _api.OpenJournal = (source, _) => source == "a.service m1" ? AsyncEnumerable.Repeat("x", 1) : null;

        Assert.Equal(0, await Logs("a").PrintAsync(new(1), Cancel));
        Assert.StartsWith("Unable to read a.service m2: ", _screen.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(false, null, 0)]
    [InlineData(false, "m2", 0)]
    [InlineData(false, "m3", 1)]
    [InlineData(true, "m2", 0)]
    [InlineData(true, "m3", 1)]
    public async Task Journal_reads_the_machine_that_a_destroyed_or_moved_unit_has_left(bool exists, string? machine, int code)
    {
        if (exists)
        {
            _api.Add("a.service", "launched", "[Unit]\nDescription=x\n");
        }

        _api.Departures["a.service"] = new("m2", HadTrouble: true);
        _api.OpenJournal = (source, _) => AsyncEnumerable.Repeat(source, 1);
        var request = new JournalCommand.Request(["a"], Machine: machine);

        Assert.Equal(code, await JournalCommand.RunAsync(_api, _screen.Context, request, (_, _, _) => Task.FromResult(7), Cancel));
        Assert.Equal(code == 0 ? "a.service m2\n" : "", _screen.Output);
    }

    [Fact]
    public async Task Since_reads_the_former_machines_of_that_time_in_order_and_names_a_silent_one()
    {
        var now = _screen.Time.GetUtcNow();
        Place("a@1.service", "m1");
        _api.FormerMachines.AddRange(Enumerable.Range(1, 6).Select(age => new FormerMachine("a@1.service", $"m{age}", now.AddHours(-age))));
        _api.FormerMachines.AddRange(new("a@2.service", "m1", now), new("b.service", "m1", now));
        _api.OpenJournal = (source, _) => source == "a@1.service m3" ? null : AsyncEnumerable.Repeat("x", 1);

        Assert.Equal(0, await Logs("a@*").PrintAsync(new(1, Since: now.AddHours(-4.5)), Cancel));

        Assert.Equal("a@1.service m4 | x\na@1.service m2 | x\na@1.service m1 | x\na@2.service m1 | x\n", _screen.Output);
        Assert.StartsWith("Unable to read a@1.service m3: the machine does not answer", _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_former_machine_is_read_once_and_not_followed()
    {
        using var stop = new CancellationTokenSource();
        var now = _screen.Time.GetUtcNow();
        Place("a.service", "m1");
        _api.FormerMachines.Add(new("a.service", "m2", now));
        var opened = new ConcurrentQueue<(string, bool)>();
        _api.OpenJournal = (source, query) =>
        {
            opened.Enqueue((source, query.IsFollowing));
            return query.IsFollowing ? Channel.CreateUnbounded<string>().Reader.ReadAllAsync(Cancel) : AsyncEnumerable.Empty<string>();
        };

        var following = Logs("a").PrintAsync(new(1, IsFollowing: true, now), stop.Token);
        await _screen.Time.PassAsync(Observation.Pause);
        await _screen.Time.PassAsync(Observation.Pause);
        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => following);
        Assert.Equal([("a.service m2", false), ("a.service m1", true)], opened);
    }

    [Fact]
    public async Task A_full_disk_is_not_blamed_on_fleetd()
    {
        Place("a.service", "m1");
        await using var full = RelayWriter.To(_ => throw new IOException());
        await Assert.ThrowsAsync<IOException>(() => new UnitLogs(_api, _screen.Context with { Out = full }, ["a"], "").PrintAsync(new(1), Cancel));
    }

    [Fact]
    public async Task Following_continues_after_a_move_and_after_broken_connections()
    {
        using var stop = new CancellationTokenSource();
        var opened = new ConcurrentQueue<(JournalQuery Query, ChannelWriter<string> Lines)>();
        _api.OpenJournal = (_, query) =>
        {
            var lines = Channel.CreateUnbounded<string>();
            opened.Enqueue((query, lines.Writer));
            return lines.Reader.ReadAllAsync(Cancel);
        };
        Place("a.service", "m1");
        var since = _screen.Time.GetUtcNow();
        var following = Logs("a").PrintAsync(new(10, IsFollowing: true), stop.Token);
        _api.Lost.Clear();
        Place("a.service", "m2");

        for (int count = 2; count <= 4; count++)
        {
            await _screen.Time.PassAsync(Observation.Pause);
            await Eventually.IsTrueAsync(() => opened.Count == count, "the journal is not opened");
            var (query, lines) = opened.Last();
            Assert.Equal(since, query.Since);
            since = _screen.Time.GetUtcNow();
            opened.First().Lines.TryWrite("from the old machine");
            lines.TryWrite($"{count}");
            lines.Complete(new IOException());
            await Eventually.IsTrueAsync(() => _screen.Error.Split('\n').Length == count && _screen.Time.Awaited.Count(pause => pause == Observation.Pause) == 2, "the reader does not pause");
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(following.Soon);
        Assert.Equal("a.service m2 | 2\na.service m2 | 3\na.service m2 | 4\n", _screen.Output);
    }

    [Theory]
    [InlineData("10m", 9400L)]
    [InlineData("1h ago", 6400L)]
    [InlineData("@5", 5L)]
    [InlineData("2026", null)]
    [InlineData("+1h", null)]
    [InlineData("soon", null)]
    [InlineData("9000y", null)]
    [InlineData("+9000y", null)]
    public void Since_takes_times_and_durations_in_the_past(string text, long? seconds) =>
        Assert.Equal(seconds, LogsCommand.ParseSince(text, DateTimeOffset.FromUnixTimeSeconds(10000))?.ToUnixTimeSeconds());

    [Fact]
    public async Task An_application_has_the_journals_of_its_units_and_of_all_instances_of_its_templates()
    {
        Array.ForEach(["a-db.service", "a-w@1.service", "b-db.service"], unit => Place(unit, "m1"));
        _api.OpenJournal = (_, _) => AsyncEnumerable.Repeat("x", 1);
        var logs = new UnitLogs(_api, _screen.Context, [], "") { OfApplication = ["a-db.service", "a-w@.service"] };

        Assert.Equal(0, await logs.PrintAsync(new(1), Cancel));

        Assert.Equal("a-db.service m1  | x\na-w@1.service m1 | x\n", _screen.Output);
    }

    [Theory]
    [InlineData("m1", 0, "a.service m1 | x\n")]
    [InlineData("m2", 1, "")]
    public async Task A_former_machine_that_the_user_names_is_read_alone_and_must_answer(string machine, int code, string output)
    {
        Place("a.service", "m3");
        _api.FormerMachines.AddRange([new("a.service", "m1", DateTimeOffset.UnixEpoch), new("a.service", "m2", DateTimeOffset.UnixEpoch)]);
        _api.OpenJournal = (source, _) => source == "a.service m2" ? null : AsyncEnumerable.Repeat("x", 1);

        Assert.Equal(code, await new UnitLogs(_api, _screen.Context, ["a"], machine).PrintAsync(new(1), Cancel));

        Assert.Equal(output, _screen.Output);
    }

    private UnitLogs Logs(params string[] arguments) => new(_api, _screen.Context, arguments, "");

    private void Place(string name, params string[] machines)
    {
        _api.Add(name, "inactive", "[Unit]\nDescription=x\n");
        _api.Lost.AddRange(machines.Select(machine => new UnitStateEntry(name, machine, "", "loaded", "active", "running")));
    }
}
