using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews.Expiry;
using Coreutil.Fleet.Recovery;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "The deadline".
public sealed class PreviewTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();
    private readonly CancellationTokenSource _end = new();
    private readonly List<ClusterEvent> _changes = [];
    private readonly string _notes;
    private CancellationTokenSource _loop = null!;
    private bool _hasWrongClock;

    public PreviewTests()
    {
        _notes = _fleet.Write("deadlines", "");
        StartLoop();
    }

    private bool Exists => _fleet.Registry.Jobs.ContainsKey("pr-db.service");

    public void Dispose()
    {
        _fleet.Do(_end.Cancel);
        _loop.Dispose();
        _end.Dispose();
        _fleet.Dispose();
    }

    [Theory]
    [InlineData("db", 0)]
    [InlineData("false", 1)]
    public void Each_deployment_renews_the_deadline_and_the_end_leaves_no_record(string program, int code)
    {
        _fleet.Type(Deploy("--expire 2m")).Says("Its end deletes the data");
        _fleet.Pass(90);
        _fleet.Expect(code, Deploy("", program)).Says("now ends at");
        _fleet.Pass(60);
        _fleet.Type(Deploy("--dry-run"));
        Assert.True(Exists);

        _fleet.Pass(70);

        Assert.Equal(("", true, 0), (_fleet.Running, _fleet.Registry.Data.IsEmpty, _fleet.Registry.Previews.Count));
        Assert.Equal("destroy --app pr", Assert.Single(_changes).Text);
    }

    [Fact]
    public void A_permanent_application_never_expires()
    {
        _fleet.Type(Deploy("--expire 30s"));
        _fleet.Type(Deploy("--expire never"));
        _fleet.Type(Deploy("--expire never"));
        _fleet.Expect(1, Deploy("--expire 30s")).Says("pr is a permanent application");
        _fleet.Pass(60);

        Assert.True(Exists);
    }

    [Fact]
    public void The_record_of_earlier_data_stays()
    {
        _fleet.Type(Deploy(""));
        _fleet.Type("destroy --app pr").Says("the data state:pr on");
        _fleet.Type(Deploy("--expire 1h --share /var/lib/pr"));

        _fleet.Type("destroy --app pr").Says("The preview pr has ended");

        Assert.Equal((false, false), (Exists, _fleet.Registry.Data.IsEmpty));
    }

    [Theory]
    [InlineData("--expire 1h")]
    [InlineData("")]
    public void A_preview_gets_no_backups_and_adopts_nothing(string option)
    {
        _fleet.Type(Deploy(option == "" ? "--expire 1h" : "--dry-run"));
        _fleet.SetSecret("vault", "RESTIC_REPOSITORY=s3:http://store.invalid/b\nRESTIC_PASSWORD=p\n");
        _fleet.Start(Text("web"), "pr-web");

        _fleet.Expect(1, Deploy(option, demands: "Backup=vault")).Says("a preview has no backups");
        _fleet.Expect(1, $"deploy --app pr --adopt {option} {_fleet.Folder(("web", Text("web")))}").Says("cannot adopt pr-web.service");
    }

    [Theory]
    [InlineData("--expire 0s", "such as 72h")]
    [InlineData("--expire 72", "such as 72h")]
    [InlineData("--expire 9000h", "at most 8760h")]
    public void A_wrong_time_is_refused(string option, string reason) => _fleet.Expect(1, Deploy(option)).Says(reason);

    [Fact]
    public void The_end_waits_for_a_deployment_and_for_a_client()
    {
        _fleet.Type(Deploy("--expire 5s --wait 20s"));
        _fleet.Until(() => _fleet.Registry.Previews.IsEmpty);
        _fleet.Type(Deploy("--expire 30s"));
        _fleet.Type($"deploy --app shop {_fleet.Folder(("web", Text("web", "Connect=pr-db:15432")))}");
        _fleet.Pass(60);
        Assert.True(Exists);

        _fleet.Type("destroy --app shop");
        _fleet.Pass(5);

        Assert.False(Exists);
    }

    [Fact]
    [SlowTest]
    public void The_next_application_of_the_name_waits_for_the_removal_and_outlasts_it()
    {
        _fleet.Type(Deploy("--expire 10s"));
        string holder = _fleet.Paths.PreviewHolder(_fleet.Registry.Previews.Keys.Single(), "m1");
        _fleet.Do(cancel => _fleet.Store.SetAsync(holder, "", new(), cancel));
        _fleet.Until(() => !Exists);

        _fleet.Type(Deploy("")).Says("Waiting behind the removal of the preview pr");
        Assert.Single(_fleet.Registry.Previews);
        _fleet.Do(cancel => _fleet.Store.DeleteAsync(holder, new(), cancel));
        _fleet.Pass(10);

        Assert.Equal((true, false, 0), (Exists, _fleet.Registry.Data.IsEmpty, _fleet.Registry.Previews.Count));
    }

    [Fact]
    public void Destroy_aborts_the_deployment_also_behind_that_of_another_application()
    {
        _ = _fleet.Begin(Deploy("--expire 2h --wait 1h"), _end.Token);
        _fleet.Pass(10);
        _fleet.Type($"deploy --app shop {_fleet.Folder(("web", Text("web")))}");

        _fleet.Type("destroy --app pr");

        Assert.False(Exists);
    }

    [Fact]
    public void A_certificate_goes_with_the_preview_only_if_it_is_its_own()
    {
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.Certificate("old.test"), "{}", new(), cancel));
        _fleet.Type(Deploy("--expire 1h --share shared.test", demands: "Route=http://own.test http://old.test http://shared.test/pr"));
        _fleet.Type($"deploy --app shop {_fleet.Folder(("web", Text("web", "Port=auto\nRoute=http://shared.test")))}");
        _fleet.Type("destroy --app shop");

        Assert.Equal(["own.test"], _fleet.Registry.FindPreview("pr")!.Hosts);
    }

    [Fact]
    public void A_restore_suspends_the_deadline_until_a_user_gives_a_new_one()
    {
        _fleet.Type(Deploy("--expire 30s"));
        var restored = new RestoredRegistry(_fleet.Store, _fleet.Paths);
        _fleet.Do(restored.ReadAsync);
        _fleet.Do(cancel => restored.HandOverAsync("new", cancel));
        _fleet.Type(Deploy("")).Says("has suspended");
        _fleet.Pass(60);
        _fleet.Type("apps").Says("suspended");

        _fleet.Type(Deploy("--expire 30s"));
        _fleet.Pass(40);

        Assert.False(Exists);
    }

    [Theory]
    [InlineData("72h", false)]
    [InlineData("72h", true)]
    [InlineData("never", false)]
    [InlineData("never", true)]
    public void A_store_that_any_tool_has_taken_back_ends_no_preview(string renewal, bool restartsFleetd)
    {
        _fleet.Type(Deploy("--expire 50s"));
        string old = _fleet.Store[_fleet.Paths.AppRecord("pr")]!;
        _fleet.Type(Deploy($"--expire {renewal}"));
        _fleet.Pass(60);
        if (restartsFleetd)
        {
            RestartLoop();
        }

        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.AppRecord("pr"), old, new(), cancel));
        _fleet.Pass(120);

        Assert.True(Exists);
        _fleet.Type("apps").Says("suspended");
        Assert.Contains("the store has gone back", Assert.Single(_changes).Text, StringComparison.Ordinal);
        _fleet.Type(Deploy("--expire 10s"));
        _fleet.Until(() => !Exists);
    }

    [Fact]
    public void A_machine_that_sees_the_store_go_back_suspends_also_the_deadlines_whose_change_it_has_missed()
    {
        _fleet.Type(Deploy("--expire 50s"));

        _fleet.Do(_fleet.Store.AnnounceRestore);
        _fleet.Pass(120);

        _fleet.Type("apps").Says("suspended");
        _fleet.Type(Deploy("--expire 10s"));
        _fleet.Until(() => !Exists);
    }

    [Fact]
    public void A_shorter_time_is_no_old_record()
    {
        _fleet.Type(Deploy("--expire 72h"));
        _fleet.Type(Deploy("--expire 20s"));
        _fleet.Pass(40);

        Assert.False(Exists);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_date_that_jumps_ahead_ends_no_preview_before_its_time(bool restartsFleetd)
    {
        _fleet.Type(Deploy("--expire 5m"));
        _fleet.DateError = TimeSpan.FromMinutes(20);
        if (restartsFleetd)
        {
            RestartLoop();
        }

        _fleet.Pass(240);
        Assert.True(Exists);

        _fleet.Pass(90);
        Assert.False(Exists);
    }

    [Fact]
    public void A_leader_with_a_wrong_clock_ends_no_preview()
    {
        _hasWrongClock = true;
        _fleet.Type(Deploy("--expire 10s"));
        _fleet.Pass(40);
        Assert.True(Exists);

        _hasWrongClock = false;
        _fleet.Until(() => !Exists);
    }

    private void RestartLoop()
    {
        _fleet.Do(_loop.Cancel);
        _loop.Dispose();
        StartLoop();
    }

    private void StartLoop()
    {
        var fleetd = _fleet.Machines[0].Fleetd!;
        var deadlines = new PreviewDeadlines(fleetd.Registry, _fleet.Store, _fleet.Paths, _notes, _fleet.Time);
        var loop = new PreviewLoop(fleetd.Registry, deadlines, Lead, _changes.Add, _fleet.Time) { HasWrongClock = () => _hasWrongClock };
        _loop = CancellationTokenSource.CreateLinkedTokenSource(_end.Token);
        _fleet.Do(() => _ = loop.RunAsync(_loop.Token));

        // Like an engine, it keeps its mirror running.
        bool Lead()
        {
            fleetd.Mirror.Want();
            return true;
        }
    }

    private string Deploy(string options, string program = "db", string demands = "") =>
        $"deploy --app pr {options} "
        + _fleet.Folder(("db", Text(program, $"Sticky=strict\nPort=5432\n{demands}", "StateDirectory=@APP@\n")));
}
