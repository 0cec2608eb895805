using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images".
public sealed class EngineCareTests : IDisposable
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(30);
    private readonly FakeEngine _engine = new();
    private readonly RecordedLog _log = new();
    private readonly ApplicationSettings _unit = SettingsOf("");

    // The loop ends in a pause of the stepped clock.
    public EngineCareTests() => _ = new EngineCare(_engine.Images, "m1", _engine.Time, _log).RunAsync(CancellationToken.None);

    public void Dispose() => _engine.Dispose();

    [Fact]
    public async Task A_pruned_image_comes_back_after_failures_that_are_logged_once()
    {
        await LoadAsync(_unit);
        _engine.Prune();
        _engine.Answer("pull", "fail the registry is down");
        await PassAsync(times: 2);
        _engine.ForgetAnswers();

        await PassAsync();

        Assert.Contains($"{_unit.Image!.OwnTag} {FakeEngine.Pulled}", _engine.Tags);
        Assert.Equal(1, _log.Count("the registry is down"));
    }

    [Fact]
    public async Task A_pruned_network_comes_back()
    {
        await LoadAsync(SettingsOf("Network=back"));

        await PassAsync();

        Assert.Equal(2, _engine.CallsOf("network create").Length);
    }

    [Fact]
    public async Task A_unit_that_was_loaded_without_its_image_causes_no_pull()
    {
        _engine.Images.Engine.Use();
        _engine.Images.Uses.Keep([_unit]);

        await PassAsync();

        Assert.Single(_engine.CallsOf("images"));
        Assert.Empty(_engine.CallsOf("pull"));
    }

    [Fact]
    public async Task No_container_is_an_orphan_before_the_agent_has_told_its_units()
    {
        _engine.Images.Engine.Use();
        _engine.Answer("ps", $"echo {PinnedImage.OwnPrefix}db:1 db");

        await PassAsync(times: 2);

        Assert.Empty(_engine.CallsOf("stop"));
    }

    [Fact]
    public async Task The_link_to_the_container_of_a_unit_is_no_orphan()
    {
        await LoadAsync(_unit);
        _engine.Answer("ps", $"echo {_unit.Image!.OwnTag} other/link,{_unit.Container!.Name}; echo {_unit.Image.OwnTag} orphan");

        await PassAsync(times: 2);

        Assert.Equal(["stop orphan"], _engine.CallsOf("stop"));
        Assert.All(_engine.CallsOf("ps"), call => Assert.Contains("--filter=label=fleet-machine=m1 ", call, StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_engine_without_things_of_fleet_is_asked_only_once_after_its_first_use()
    {
        _engine.Images.Uses.Keep([]);
        await PassAsync();
        Assert.Empty(_engine.CallsOf("ps"));

        _engine.Images.Engine.Use();
        await PassAsync(times: 2);

        Assert.Single(_engine.CallsOf("ps"));
    }

    [Fact]
    public async Task The_care_goes_on_after_the_engine_was_stopped()
    {
        await LoadAsync(_unit);
        _engine.Answer("ps", "fail the daemon is stopped");

        await PassAsync(times: 2);

        Assert.Equal(1, _log.Count("the daemon is stopped"));
    }

    [Fact]
    public async Task An_image_that_cannot_come_back_holds_up_no_other()
    {
        var lost = SettingsOf("Image=example.com/lost");
        await LoadAsync(lost);
        await LoadAsync(_unit);
        _engine.Images.Uses.Keep([lost, _unit]);
        _engine.Prune();
        _engine.Answer("pull example.com/lost", "fail denied");

        await PassAsync();

        Assert.Contains($"{_unit.Image!.OwnTag} {FakeEngine.Pulled}", _engine.Tags);
    }

    private async Task LoadAsync(ApplicationSettings unit)
    {
        await _engine.Images.ProvideAsync(unit, TestContext.Current.CancellationToken);
        _engine.Images.Uses.Keep([unit]);
    }

    private async Task PassAsync(int times = 1)
    {
        for (int pass = 0; pass < times; pass++)
        {
            _engine.Time.Advance(_period);
            await _engine.Time.UntilAwaitedAsync(_period);
        }
    }
}
