using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Previews;

// docs/reference/previews.md, "What it shares with production" and "It gives way".
public sealed class GuestTests : IDisposable
{
    private const string Site = "Port=auto\nRoute=http://shop.test";

    private readonly ScriptedFleet _fleet = new();

    public GuestTests()
    {
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop()));
        _fleet.SetSecret("key", "one");
    }

    private bool HasPreview => _fleet.Registry.FindPreview("pr") is { IsActive: true };

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("Connect=shop-db:15432", "", "service", "shop-db")]
    [InlineData("Credential=key", "", "secret", "key")]
    [InlineData("Port=auto\nRoute=http://pr.shop.test", "", "host", "*.shop.test")]
    [InlineData("", "CacheDirectory=pages\n", "directory", "/var/cache/pages")]
    [InlineData("", "BindPaths=/var/lib/private/notes:/mnt\n", "directory", "/var/lib/notes")]
    [InlineData("", "WorkingDirectory=/var/lib/notes\n", "directory", "/var/lib/notes")]
    [InlineData("", "WorkingDirectory=-%S//notes/.\n", "directory", "/var/lib/notes")]
    public void A_preview_shares_nothing_until_that_is_stated_once(string demands, string settings, string kind, string name)
    {
        StartProduction();
        string deploy = Preview(Text("v9", demands, settings));

        _fleet.Expect(1, deploy).Says($"pr-web.service shares the {kind} {name} with the permanent application shop, so ");
        Assert.False(HasPreview);

        _fleet.Type($"{deploy} --share {name}");
        Assert.DoesNotContain(" shares ", _fleet.Type(Preview(Text("v10", demands, settings))), StringComparison.Ordinal);
    }

    [Fact]
    public void A_preview_that_shares_already_goes_on_until_a_file_changes()
    {
        _fleet.Type(Preview(Text("v8", "Credential=key")));
        _fleet.Type(Preview(Text("v9", "Credential=key")));
        StartProduction();

        _fleet.Type(Preview(Text("v9", "Credential=key"))).Says("Note: pr-web.service shares the secret key");
        _fleet.Expect(1, $"{Preview(Text("v9", "Credential=key"))} --isolated").Says("add --share key");
        _fleet.Expect(1, Preview(Text("v10", "Credential=key"))).Says("add --share key");
        _fleet.Type("rollback --app pr");

        _fleet.Programs().Says("pr-web=v8");
    }

    [Theory]
    [InlineData("Port=auto\nRoute=http://shop.test/checkout", "", "it takes the visitors of shop.test/checkout", "shop.test")]
    [InlineData("", "RuntimeDirectory=site\n", "each of its stops deletes the files there", "/run/site")]
    public void Certain_harm_is_refused_until_it_is_stated(string demands, string settings, string risk, string name)
    {
        StartProduction();
        string deploy = Preview(Text("v9", demands, settings));

        _fleet.Expect(1, deploy).Says($"{risk}\nGive it its own, or add --share {name} ");
        _fleet.Expect(1, $"{deploy} --share other").Says(risk);
        Assert.DoesNotContain("pr-web", _fleet.Running, StringComparison.Ordinal);

        _fleet.Type($"{deploy} --share {name}");
        _fleet.Type(Preview(Text("v10", demands, settings)));
    }

    [Fact]
    public void A_lower_command_cannot_give_a_preview_the_visitors_either()
    {
        StartProduction();
        _fleet.Type(Preview(Text("v9")));
        string file = _fleet.Write("pr-web.service", Text("v9", "Port=auto\nRoute=http://shop.test/checkout"));

        _fleet.Expect(1, $"start --replace {file}").Says("takes the visitors");
    }

    [Theory]
    [InlineData("--share key")]
    [InlineData("--isolated")]
    public void The_options_need_an_application(string option) =>
        _fleet.Expect(1, $"deploy {_fleet.Folder(("web", Text("v1")))} {option}").Says("need --app");

    [Theory]
    [InlineData(Site, "", "it has a route")]
    [InlineData("", "RuntimeDirectory=site\n", "it has a directory")]
    [InlineData("Memory=700M\nMachineID=m1", "", "no machine fits")]
    public void A_preview_that_has_what_production_needs_stops(string demands, string settings, string cause)
    {
        _fleet.Type(Preview(Text("v9", demands, settings)));
        _fleet.Type($"{_fleet.Deploy("other", ("web", Text("v9")))} --expire 1h");
        string deploy = _fleet.Deploy("shop", ("web", Text("v1", demands, settings)));

        _fleet.Type($"{deploy} --dry-run").Says($"the preview pr would stop, because {cause}");
        Assert.Equal("other-web=v9 pr-web=v9", _fleet.Programs());
        _fleet.Type(deploy).Says($"The preview pr stops, because {cause}");

        Assert.Equal(("other-web=v9 shop-web=v1", true), (_fleet.Programs(), HasPreview));
    }

    [Fact]
    public void A_stopped_preview_keeps_its_data_and_comes_back_with_its_next_deployment()
    {
        const string Data = "StateDirectory=pr\n";
        _fleet.Type(Preview(Text("v9", $"{Site}\nSticky=strict", Data)));
        var (before, home) = (_fleet.Registry.FindPreview("pr")!, _fleet.MachineOf("pr-web"));

        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", Site)))).Says("Its next deployment brings it back");

        Assert.Matches("(?s)\npr\t+stopped.*Note: the preview pr has stopped, because it has a route", _fleet.Type("apps"));
        _fleet.Type("data list").Says("state:pr");
        Assert.Equal(before.Deadline, _fleet.Registry.FindPreview("pr")!.Deadline);

        _fleet.Type(Preview(Text("v9", "Port=auto\nRoute=http://pr.test\nSticky=strict", Data)));

        Assert.Equal((before.Id, home), (_fleet.Registry.FindPreview("pr")!.Id, _fleet.MachineOf("pr-web")));
        Assert.DoesNotContain("stopped", _fleet.Type("apps"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_stopped_preview_ends_at_its_deadline_or_when_it_is_destroyed(bool isDestroyed)
    {
        _fleet.Type($"{_fleet.Deploy("pr", ("web", Text("v9", $"{Site}\nSticky=strict", "StateDirectory=pr\n")))} --expire 90s");
        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", Site))));
        Assert.Equal((true, false), (HasPreview, _fleet.Registry.Data.IsEmpty));

        _fleet.Type(isDestroyed ? "destroy --app pr" : "apps");
        _fleet.Pass(isDestroyed ? 5 : 100);

        Assert.Equal((true, true, "shop-web=v1"), (_fleet.Registry.Previews.IsEmpty, _fleet.Registry.Data.IsEmpty, _fleet.Programs()));
    }

    [Theory]
    [InlineData("StateDirectory=notes\n", "state:notes", "state:pr-aside-", false)]
    [InlineData("StateDirectory=notes\n", "state:notes", "state:pr-aside-", true)]
    [InlineData("CacheDirectory=a/pages\n", "path:/var/cache/a/pages", "path:/var/cache/pr-aside-", false)]
    [InlineData("CacheDirectory=a/pages\n", "path:/var/cache/a/pages", "path:/var/cache/pr-aside-", true)]
    public void Data_whose_name_production_takes_is_set_aside(string settings, string place, string aside, bool hasStoppedBefore)
    {
        _fleet.Type(Preview(Text("v9", $"{Site}\nSticky=true", settings)));
        if (hasStoppedBefore)
        {
            _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", Site))));
        }

        string deploy = _fleet.Deploy("blog", ("db", Text("db", "Sticky=strict", settings)));
        string output = _fleet.Type(deploy);

        output.Says($"{place} is set aside as {aside}");
        Assert.DoesNotContain("WARNING", output, StringComparison.Ordinal);
        Assert.Equal(place, Assert.Single(_fleet.Registry.FindPreview("pr")!.Aside!).Key);
        Assert.All(_fleet.Registry.Data.Records, record => Assert.Single(record.Uses));
        Assert.Equal(place == "state:notes", _fleet.Type("data list").Contains(aside, StringComparison.Ordinal));
        Assert.DoesNotContain("preview", _fleet.Type(deploy), StringComparison.Ordinal);
    }

    [Fact]
    public void Production_gets_no_directory_of_a_preview_beside_a_machine_that_would_not_set_it_aside()
    {
        string file = Text("db", "", "StateDirectory=notes\n");
        _fleet.Type(Preview(file));
        var registry = _fleet.Registry;
        var old = registry.Machines["m2"] with { CoreutilVersion = PreviousRelease.Version };
        var operations = _fleet.OperationsOn(() => registry with { Machines = registry.Machines.SetItem(old.Id, old) });
        var request = new DeployRequest([new("shop-db.service", file)], DeployPace.Default, IsDryRun: true) { App = "shop" };

        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Do(cancel => operations.DeployAsync(request, cancel)));

        refusal.Message.Says("has state:notes, which Machine(m2) is too old to set aside");
    }

    [Fact]
    public void A_directory_that_a_preview_shares_on_purpose_stops_it_for_nobody()
    {
        _fleet.Type($"{Preview(Text("v9", "", "CacheDirectory=pages\n"))} --share /var/cache/pages");

        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", "", "CacheDirectory=pages\n"))));

        Assert.Equal("pr-web=v9 shop-web=v1", _fleet.Programs());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Nobody_waits_until_the_old_version_of_an_ending_preview_is_healthy(bool isDestroyed)
    {
        _fleet.Type(Preview(Text("v9", Site)));
        _fleet.Hold(Preview(Text("v10", Site)));
        var begun = _fleet.Now;

        _fleet.Type(isDestroyed ? "destroy --app pr" : _fleet.Deploy("shop", ("web", Text("v1", Site))));

        Assert.Equal((OperationPhase.Halted, !isDestroyed), (_fleet.Registry.Deployments[2].Progress.Phase, HasPreview));
        Assert.False(_fleet.Registry.Jobs.ContainsKey("pr-web.service"));
        Assert.InRange(_fleet.Now - begun, TimeSpan.Zero, TimeSpan.FromSeconds(30));
    }

    [Fact]
    public void A_deployment_that_fails_without_the_preview_too_stops_none()
    {
        _fleet.Type(Preview(Text("v9", Site)));

        _fleet.Expect(1, _fleet.Deploy("shop", ("web", Text("v1", $"{Site}\nCredential=missing"))));

        Assert.Equal("pr-web=v9", _fleet.Programs());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_deployment_that_its_secret_refuses_neither_stops_a_preview_nor_halts_its_deployment(bool isDeploying)
    {
        _fleet.SetSecret("env", "export A=1\n");
        _fleet.Type(Preview(Text("v9", Site, "StateDirectory=notes\n")));
        if (isDeploying)
        {
            _fleet.Hold(Preview(Text("v10", Site, "StateDirectory=notes\n")));
        }

        var (programs, phase) = (_fleet.Programs(), _fleet.Progress.Phase);
        string deploy = _fleet.Deploy("shop", ("web", Text("v1", $"{Site}\nCredentialEnvironmentFile=env", "StateDirectory=notes\n")));

        string refusal = _fleet.Expect(1, deploy);

        refusal.Says("could not use this value of env");
        Assert.Equal(_fleet.Expect(1, $"{deploy} --dry-run"), refusal);
        Assert.Equal((programs, phase, null), (_fleet.Programs(), _fleet.Progress.Phase, _fleet.Registry.FindPreview("pr")!.Stop));
    }

    [Fact]
    public void A_refused_value_of_a_secret_halts_no_preview()
    {
        _fleet.SetSecret("env", "A=1\n");
        _fleet.Hold(Preview(Text("v9", "CredentialEnvironmentFile=env")));
        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", "CredentialEnvironmentFile=env"))));

        _fleet.Expect(1, $"secret set env {_fleet.Write("value", "export A=2\n")}").Says("could not use this value of env");

        Assert.False(_fleet.Registry.Deployments[1].Progress.IsOver);
    }

    [Fact]
    public void A_refusal_keeps_its_advice_beside_a_preview()
    {
        string deploy = _fleet.Deploy("shop", ("db", Text("db", "Sticky=strict", "StateDirectory=notes\n")));
        _fleet.Type(deploy);
        string home = _fleet.Registry.Jobs["shop-db.service"].TargetMachine!;
        _fleet.Type("destroy shop-db");
        _fleet.Type($"drain {home}");
        string alone = _fleet.Fleetctl(deploy).Text;

        _fleet.Type(Preview(Text("v9", Site)));

        Assert.Contains("data use --empty", alone, StringComparison.Ordinal);
        Assert.Equal(alone, _fleet.Fleetctl(deploy).Text);
    }

    [Fact]
    public void A_preview_stops_no_other_preview()
    {
        _fleet.Type(Preview(Text("v9", Site)));

        _fleet.Expect(1, $"{_fleet.Deploy("other", ("web", Text("v9", Site)))} --expire 1h");

        Assert.Equal("pr-web=v9", _fleet.Programs());
    }

    [Fact]
    public void A_preview_that_cannot_restart_keeps_no_secret_from_production()
    {
        StartProduction();
        _fleet.Hold($"{Preview(Text("v9", "Credential=key"))} --share key");

        _fleet.Proceeds($"secret set key {_fleet.Write("value", "two")}");

        Assert.Equal("two", Assert.Single(_fleet.Find("shop-web")!.Credentials).Value);
    }

    [Fact]
    public void The_deployment_of_a_preview_gives_way_to_a_secret_that_production_has_begun_to_use_since()
    {
        _fleet.Hold(Preview(Text("v9", "Credential=key")));
        StartProduction();

        _fleet.SetSecret("key", "two").Says("its deployment is halted");

        Assert.Equal("two", Assert.Single(_fleet.Find("shop-web")!.Credentials).Value);
    }

    [Fact]
    public void The_deployment_of_a_preview_gives_way_to_a_secret_that_production_has_had_earlier()
    {
        StartProduction();
        _fleet.Type("destroy shop-web");
        _fleet.Hold(Preview(Text("v9", "Credential=key")));

        _fleet.SetSecret("key", "two").Says("its deployment is halted");
    }

    [Fact]
    public void A_secret_that_only_a_preview_uses_reaches_it_before_the_command_ends()
    {
        _fleet.Type(Preview(Text("v9", "Credential=key")));

        _fleet.SetSecret("key", "two");

        Assert.Equal("two", Assert.Single(_fleet.Find("pr-web")!.Credentials).Value);
    }

    [Fact]
    public void The_removal_of_a_secret_waits_for_no_preview()
    {
        string web = Text("v9", "Credential=key", "[Unit]\nAfter=db.service\n");
        _fleet.Hold($"{_fleet.Deploy("pr", ("db", Text("db")), ("web", web))} --expire 2h");

        _fleet.Type("secret rm key").Says("its deployment is halted");
    }

    [Fact]
    public void The_repeated_deployment_of_a_shared_secret_waits_for_no_preview()
    {
        StartProduction();
        (string, string) web = ("web", Text("v9", "Credential=key"));
        _fleet.Type($"{_fleet.Deploy("pr", web, ("other", Text("v7")))} --expire 2h --share key");
        _fleet.Hold($"{_fleet.Deploy("pr", web, ("other", Text("v8")))} --expire 2h");
        _fleet.Proceeds($"secret set key {_fleet.Write("value", "two")}");

        _fleet.Proceeds("secret deploy key").Says("All permanent units have the current value of key.");

        _fleet.Type("rollback --abort --app pr");
        _fleet.Pass(60);
        Assert.Equal("two", Assert.Single(_fleet.Find("pr-web")!.Credentials).Value);
    }

    [Fact]
    public void A_file_that_is_only_submitted_cannot_give_up_the_data_of_production()
    {
        string file = Text("db", "Sticky=true", "StateDirectory=notes\n");
        _fleet.Type(_fleet.Deploy("shop", ("db", file)));
        _fleet.Type($"submit {_fleet.Write("db.service", file)}");

        _fleet.Expect(1, "data use --empty db.service").Says("is the data of shop-db.service: name that unit");
    }

    [Fact]
    public void A_preview_keeps_no_service_of_production_from_being_pruned()
    {
        _fleet.Type(_fleet.Deploy("shop", ("db", Text("db", "Port=5432")), ("web", Text("v1"))));
        _fleet.Type($"{Preview(Text("v9", "Connect=shop-db:15432"))} --share shop-db");

        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v2"))));

        Assert.Equal("pr-web=v9 shop-web=v2", _fleet.Programs());
    }

    [Fact]
    public void A_preview_gets_a_new_secret_after_production_and_keeps_its_deadline()
    {
        StartProduction();
        _fleet.Type($"{Preview(Text("v9", "Credential=key"))} --share key");
        var deadline = _fleet.Registry.FindPreview("pr")!.Deadline;

        _fleet.SetSecret("key", "two").Says("The preview pr follows");
        _fleet.Until(() => _fleet.Find("pr-web")?.Credentials.Values.FirstOrDefault() == "two");
        _fleet.Pass(30);

        Assert.Equal((deadline, OperationPhase.Done), (_fleet.Registry.FindPreview("pr")!.Deadline, _fleet.Progress.Phase));
        Assert.Equal(2, _fleet.RunsOf("pr-web").Length);
    }

    [Theory]
    [InlineData("")]
    [InlineData("--with-data")]
    public void The_data_and_the_deployment_of_a_preview_hold_up_no_drain(string option)
    {
        _fleet.Type(Preview(Text("v9", "Sticky=strict", "StateDirectory=pr\n")));
        _fleet.Hold(Preview(Text("v10", "Sticky=strict", "StateDirectory=pr\n")));

        string text = _fleet.Proceeds($"drain {option} {_fleet.MachineOf("pr-web").Id}");

        Assert.DoesNotContain("Backup=", text + _fleet.Fleetctl("status --failover").Text, StringComparison.Ordinal);
        Assert.True(HasPreview);
    }

    [Fact]
    public void A_drain_takes_the_memory_of_previews()
    {
        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", "Memory=700M"))));
        _fleet.Type($"{_fleet.Deploy("pr", ("web@", Text("v9", "Memory=700M\nInstances=2")))} --expire 1h");

        _fleet.Type($"drain {_fleet.MachineOf("shop-web").Id}").Says("The preview pr stops");

        Assert.Equal("shop-web=v1", _fleet.Programs());
    }

    [Fact]
    public void Production_keeps_its_record_of_data_that_a_preview_has_used_while_it_was_destroyed()
    {
        var database = ("db", Text("db", "Sticky=true", "StateDirectory=notes\n"));
        _fleet.Type(_fleet.Deploy("shop", database));
        _fleet.Type("destroy --app shop");

        _fleet.Expect(1, $"{_fleet.Deploy("pr", database)} --expire 1h").Says("add --share /var/lib/notes");
        _fleet.Type($"{_fleet.Deploy("pr", database)} --expire 1h --share /var/lib/notes");
        _fleet.Type("destroy --app pr");

        var record = Assert.Single(_fleet.Registry.Data.Records);
        Assert.Equal("shop", record.Owner);
        Assert.Contains(record.Uses, use => use.Unit == "shop-db.service");
    }

    [Fact]
    public void A_preview_stops_also_for_a_path_that_its_running_deployment_has_not_reached_yet()
    {
        string web = Text("v9", "Port=auto\nRoute=http://shop.test/checkout", "[Unit]\nAfter=db.service\n");
        _fleet.Hold($"{_fleet.Deploy("pr", ("db", Text("db")), ("web", web))} --expire 2h");
        Assert.False(_fleet.Registry.Jobs.ContainsKey("pr-web.service"));

        _fleet.Type(_fleet.Deploy("shop", ("web", Text("v1", Site)))).Says("The preview pr stops, because it has a directory, or a path");

        Assert.Equal("shop-web=v1", _fleet.Programs());
    }

    private string Preview(string text) => $"{_fleet.Deploy("pr", ("web", text))} --expire 2h";

    private void StartProduction()
    {
        string web = Text("v1", $"{Site} http://*.shop.test\nCredential=key", "RuntimeDirectory=site\nCacheDirectory=pages\n");
        _fleet.Type(_fleet.Deploy("shop", ("db", Text("db", "Port=5432", "StateDirectory=notes\n")), ("web", web)));
    }
}
