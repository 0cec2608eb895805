using Coreutil.Etcd.Client;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;

namespace Coreutil.Tests.Fleet.Overview;

// docs/internals/formats.md, x-hosts.
public sealed class HostRecorderTests : IAsyncLifetime
{
    private readonly FakeMachine _machine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _machine.Run(_machine.Mirror.RunAsync);
        Assert.True(await _machine.Registry.WaitUntilLiveAsync(TimeSpan.FromDays(1), Cancel));
        await _machine.Registry.NameRegistryAsync("one", TimeSpan.Zero, Cancel);
    }

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task A_machine_whose_loss_no_engine_saw_keeps_its_address_and_name()
    {
        await _machine.Registry.WriteNotesAsync("m2", "http://10.0.0.2:2382", Cancel);
        await RecordAndLoseAsync(Recorder(), "n2");

        var snapshot = await ReadAsync();

        Assert.Equal([new("m2", "10.0.0.2", null, "n2")], Absences.Of(snapshot).Machines);
        Assert.Equal([new("m2", "10.0.0.2", MachineRow.Lost, 0, 0, "", null, "n2")], Survey.Of(snapshot).Machines);
    }

    [Fact]
    public async Task The_machine_of_a_member_keeps_its_name_while_it_is_away()
    {
        await RecordAndLoseAsync(Recorder(), "n2");

        var overview = Survey.Of(await ReadAsync(), EtcdHealth.Of([new("1", "", "10.0.0.2", "m2", MemberRow.Unhealthy, "")]));

        Assert.Equal([new("m2", "10.0.0.2", MachineRow.Away, 0, 0, "", null, "n2")], overview.Machines);
    }

    [Theory]
    [InlineData("x-drained/m2", true)]
    [InlineData("x-members/1", true)]
    [InlineData("machines/m2/x-api", true)]
    [InlineData("other", false)]
    public async Task A_record_stays_while_another_key_names_its_machine(string key, bool isKept)
    {
        var recorder = Recorder();
        await _machine.Keys.SetAsync($"{_machine.Layout.Root}/{key}", "m2", new(), Cancel);
        await RecordAndLoseAsync(recorder, "n2");
        await recorder.RecordAsync(Cancel);
        Assert.NotNull(_machine.Keys[_machine.Layout.Host("m2")]);

        for (int minute = 0; minute < HostRecorder.Patience.TotalMinutes; minute++)
        {
            _machine.Mirror.Want();
            _machine.Time.Advance(TimeSpan.FromMinutes(1));
            await ReadAsync();
        }

        await recorder.RecordAsync(Cancel);

        Assert.Equal(isKept, _machine.Keys[_machine.Layout.Host("m2")] is not null);
    }

    [Fact]
    public async Task An_unchanged_machine_causes_no_write()
    {
        var recorder = Recorder();
        await RegisterAsync("n2");
        await recorder.RecordAsync(Cancel);
        await ReadAsync();
        _machine.Keys.WriteFailure = new EtcdUnavailableException(["refused"]);

        Assert.Null(await Record.ExceptionAsync(() => recorder.RecordAsync(Cancel)));
    }

    [Fact]
    public async Task A_host_name_is_one_word_without_control_characters()
    {
        await RegisterAsync("a\e[2J\tb c\n\u202e");

        Assert.Equal("a?[2J?b?c??", Assert.Single(Survey.Of(await ReadAsync()).Machines).Name);
    }

    private HostRecorder Recorder() => new(_machine.Registry, _machine.Keys, _machine.Layout, () => true, _machine.Time);

    private async Task RegisterAsync(string name)
    {
        var machine = Fleets.Machine("m2") with { PublicIp = "10.0.0.2", HostName = name };
        await _machine.Registry.RegisterMachineAsync(machine, TimeSpan.FromDays(1), Cancel);
        await ReadAsync();
    }

    private async Task RecordAndLoseAsync(HostRecorder recorder, string name)
    {
        await RegisterAsync(name);
        await recorder.RecordAsync(Cancel);
        _machine.Keys.Expire(_machine.Layout.MachineObject("m2"));
        await ReadAsync();
    }

    private async Task<RegistrySnapshot> ReadAsync()
    {
        var mark = await _machine.Keys.SetAsync($"{_machine.Layout.Root}/mark", "", new(), Cancel);
        await _machine.Registry.WaitForIndexAsync(mark.Node.ModifiedIndex, TimeSpan.FromDays(1), Cancel).Soon();
        return _machine.Registry.Snapshot;
    }
}
