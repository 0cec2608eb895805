using System.Text.Json;
using Coreutil.Fleetctl.Import;

namespace Coreutil.Tests.Applets.Fleetctl.Import;

// docs/reference/compose.md: the rules that concern a whole project. The inputs have ` for ", and ~ for the directory above it.
public sealed class ComposeProjectTests : IDisposable
{
    private const string Web = "`web`:{`image`:`app`}";

    private readonly string _root = Directory.CreateTempSubdirectory("compose-").FullName;
    private readonly Dictionary<string, string> _environment = [];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("`name`:`-shop`", "name")]
    [InlineData("`volumes`:{`data`:{`external`:true}}", "volumes.data.external")]
    [InlineData("`volumes`:{`data`:{`driver`:`nfs`}}", "volumes.data.driver")]
    [InlineData("`networks`:{`back`:{`enable_ipv6`:true}}", "networks.back.enable_ipv6")]
    [InlineData("`secrets`:{`key`:{`environment`:`UNSET`}}", "secrets.key")]
    [InlineData("`secrets`:{`a/b`:{`content`:`1`}}", "secrets.a/b")]
    [InlineData("`secrets`:{`key`:{`file`:`/a`}},`configs`:{`key`:{`file`:`/b`}}", "configs.key")]
    [InlineData("`networks`:{`back`:{`internal`:true}}", "networks.back.internal")]
    [InlineData("`volumes`:{`data`:{`driver`:`local`,`driver_opts`:{`device`:`/srv`}}}", "volumes.data.driver_opts")]
    [InlineData("`version`:`3`,`networks`:{`aa`:{`driver`:`bridge`},`bb`:{`driver`:`overlay`}}", "networks.bb.driver")]
    [InlineData("`volumes`:{`v`:{}}", "volumes.v")]
    [InlineData("`networks`:{`n`:{}}", "networks.n")]
    public void A_declaration_that_would_mean_something_else_is_refused(string keys, string named) =>
        Assert.Equal(named, Assert.Single(Translate(Web, keys).Refusals).Key);

    [Theory]
    [InlineData("`content`:`hunter2`")]
    [InlineData("`environment`:`KEY`")]
    public void A_secret_without_a_file_gets_one_that_neither_git_nor_an_upload_takes(string source)
    {
        _environment["KEY"] = "hunter2";

        var plan = Translate(Web, $"`secrets`:{{`key`:{{{source}}}}}");

        Assert.Equal("hunter2", Read(plan, "fleet-secrets/key"));
        Assert.Equal("*\n", Read(plan, "fleet-secrets/.gitignore"));
        Assert.Equal("*\n", Read(plan, "fleet-secrets/.fleetignore"));
    }

    [Theory]
    [InlineData("web", "`image`:`team/app`", "Image=docker.io/team/app")]
    [InlineData("web", "`image`:`localhost/app`", "Image=localhost/app")]
    [InlineData("shop-db", "`image`:`own`", "Image=docker.io/own\nPull=missing")]
    [InlineData("db", "`image`:`postgres`,`pull_policy`:`always`", "Image=docker.io/postgres")]
    [InlineData("web", "`image`:`registry:5000/app`", "Image=registry:5000/app")]
    [InlineData("cache", "`image`:`team/redis:7`", "Image=docker.io/team/redis:7\nPull=missing")]
    [InlineData("metrics", "`image`:`redis-exporter`", "Image=docker.io/redis-exporter")]
    [InlineData("db", "`build`:{`context`:`.`}", "Image=localhost/shop-db")]
    [InlineData("Web", "`build`:{`context`:`.`}", "Image=localhost/shop-web")]
    public void An_image_names_its_registry_and_only_a_database_stays_on_its_version(string name, string keys, string lines) =>
        Assert.Equal($"[Container]\n{lines}", Read(Translate($"`{name}`:{{{keys}}}"), $"{name}.container").Split("\n\n")[0]);

    [Theory]
    [InlineData("no", "no")]
    [InlineData("on-failure:3", "on-failure")]
    [InlineData("unless-stopped", "always")]
    [InlineData("on-failure", "on-failure")]
    [InlineData("any", "always")]
    [InlineData("none", "no")]
    public void A_service_keeps_its_restart_policy(string policy, string expected) =>
        Assert.Matches($"\nRestart={expected}\n", Read(Translate($"`web`:{{`image`:`app`,`restart`:`{policy}`}}"), "web.container"));

    [Fact]
    public void A_file_of_labels_is_in_the_labels_already()
    {
        var plan = Translate("`web`:{`image`:`app`,`label_file`:[`/labels`],`labels`:{`team`:`shop`}}");

        Assert.Empty(plan.Refusals);
        Assert.Contains("Label=team=shop", Read(plan, "web.container"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_service_starts_after_each_instance_of_its_dependency()
    {
        var plan = Translate("`api`:{`image`:`app`,`scale`:2},`web`:{`image`:`app`,`depends_on`:{`api`:{}}}");

        Assert.StartsWith("[Unit]\nAfter=api@1.service\nAfter=api@2.service\n\n", Read(plan, "web.container"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("101")]
    [InlineData("-1")]
    [InlineData("`many`")]
    public void An_impossible_number_of_instances_is_refused(string scale) =>
        Assert.Equal("services.api.scale", Assert.Single(Translate($"{Web},`api`:{{`image`:`app`,`scale`:{scale}}}").Refusals).Key);

    [Fact]
    public void A_value_that_is_too_long_for_a_line_is_refused()
    {
        var plan = Translate($"`web`:{{`image`:`app`,`command`:[`{new string('x', 2000)}`]}}");

        Assert.Equal("services.web.command", Assert.Single(plan.Refusals).Key);
    }

    [Fact]
    public void A_job_that_a_database_follows_stays_on_its_machine()
    {
        var plan = Translate("""
            `init`:{`image`:`app`},
            `db`:{`image`:`app`,`volumes`:[{`type`:`volume`,`target`:`/data`}],
                  `depends_on`:{`init`:{`condition`:`service_completed_successfully`}}}
            """);

        Assert.EndsWith("Once=true\nSticky=true\n", Read(plan, "init.container"), StringComparison.Ordinal);
        Assert.Contains("MachineOf=init.service\nImageVolumes=keep\n", Read(plan, "db.container"), StringComparison.Ordinal);
    }

    [Fact]
    public void The_writer_and_the_reader_of_an_empty_directory_share_one_volume()
    {
        Directory.CreateDirectory($"{_root}/shop/media");

        var plan = Translate("""
            `api`:{`image`:`app`,`volumes`:[{`type`:`bind`,`source`:`~/shop/media`,`target`:`/a`}]},
            `web`:{`image`:`app`,`volumes`:[{`type`:`bind`,`source`:`~/shop/media/`,`target`:`/b`,`read_only`:true}]}
            """);

        Assert.Contains("Volume=dir-media:/a\n", Read(plan, "api.container"), StringComparison.Ordinal);
        Assert.Contains("Volume=dir-media:/b:ro\n", Read(plan, "web.container"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("true", false, true)]
    [InlineData("false", false, false)]
    [InlineData("true", true, false)]
    public void Only_what_is_read_from_a_checkout_other_than_the_home_is_uploaded(string readOnly, bool isHome, bool isUploaded)
    {
        Directory.CreateDirectory($"{_root}/.git");
        Directory.CreateDirectory($"{_root}/keys/own");
        _environment["HOME"] = isHome ? $"{_root}/" : "/nowhere";
        string mount = $"`type`:`bind`,`source`:`~/keys`,`target`:`/k`,`read_only`:{readOnly}";

        var plan = Translate($"`web`:{{`image`:`app`,`volumes`:[{{{mount}}}]}}");

        Assert.Contains($"Volume={(isUploaded ? ".." : _root)}/keys:/k", Read(plan, "web.container"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("`profiles`:[`debug`]", "profiles")]
    [InlineData("`environment`:{`A`:null}", "environment.A")]
    [InlineData("`depends_on`:{`web`:{`restart`:true}}", "depends_on.web.restart")]
    [InlineData("`ports`:[{`target`:3000}]", "ports[0]")]
    [InlineData("`ports`:[{`target`:70,`app_protocol`:`http`}]", "ports[0]")]
    [InlineData("`restart`:`on-failure:3`", "restart")]
    [InlineData("`healthcheck`:{`interval`:`5m`}", "healthcheck.interval")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`redis-cli -a hunter2`]}", "healthcheck.test")]
    [InlineData("`ports`:[{`target`:70,`published`:`443`,`protocol`:`tcp`}]", "ports[0]")]
    public void A_key_that_needs_a_second_look_gets_a_note(string keys, string named)
    {
        var plan = Translate($"{Web},`api`:{{`image`:`app`,{keys}}}");

        Assert.Empty(plan.Refusals);
        Assert.Contains($"services.api.{named}", plan.Notes.Select(note => note.Key));
    }

    [Theory]
    [InlineData("shop/site", "./site:/a:ro", "becomes read-only.*all users of the machine can read it")]
    [InlineData("shop/data", "dir-data:/a", "becomes a named volume")]
    [InlineData("shop-data", "/shop-data:/a", "means a path of the machine")]
    public void A_mount_that_changes_its_meaning_gets_a_note(string source, string volume, string notes)
    {
        Directory.CreateDirectory($"{_root}/shop");
        File.WriteAllText($"{_root}/shop/site", "");

        var plan = Translate($"`web`:{{`image`:`app`,`volumes`:[{{`type`:`bind`,`source`:`~/{source}`,`target`:`/a`}}]}}");

        Assert.Contains($"{volume}\n", Read(plan, "web.container"), StringComparison.Ordinal);
        Assert.Matches(notes, string.Join(' ', plan.Notes));
    }

    [Theory]
    [InlineData("/etc")]
    [InlineData("~/missing")]
    public void A_path_that_the_checkout_lacks_is_not_uploaded(string source)
    {
        Directory.CreateDirectory($"{_root}/.git");

        var plan = Translate($"`web`:{{`image`:`app`,`volumes`:[{{`type`:`bind`,`source`:`{source}`,`target`:`/a`,`read_only`:true}}]}}");

        Assert.Matches("\nVolume=/", Read(plan, "web.container"));
    }

    [Fact]
    public void A_volume_without_its_data_and_a_service_without_a_restart_policy_get_notes() =>
        Assert.Equal(["volumes.data", "services.web"], Translate(Web, "`volumes`:{`data`:{}}").Notes.Select(note => note.Key));

    [Fact]
    public void An_anonymous_volume_does_not_take_the_name_of_a_declared_one()
    {
        var plan = Translate("`web`:{`image`:`app`,`volumes`:[{`type`:`volume`,`target`:`/data`}]}", "`volumes`:{`web-data`:{}}");

        Assert.Equal("services.web.volumes[0]", Assert.Single(plan.Refusals).Key);
    }

    [Theory]
    [InlineData("`depends_on`:{`web`:{}}", "`scale`:1", "`scale`:1")]
    [InlineData("`scale`:1", "`volumes`:[{`type`:`volume`,`target`:`/data`}]", "`scale`:1")]
    [InlineData("`scale`:1", "`scale`:1", "`depends_on`:{`api`:{`condition`:`service_completed_successfully`}}")]
    public void The_others_follow_a_server_that_waits_for_nothing_and_best_has_data(string api, string web, string last)
    {
        var plan = Translate($"`api`:{{`image`:`app`,{api}}},`web`:{{`image`:`app`,{web}}},`last`:{{`image`:`app`,{last}}}");

        Assert.Contains("MachineOf=web.service\n", Read(plan, "api.container"), StringComparison.Ordinal);
    }

    [Fact]
    public void A_service_that_is_scaled_to_nothing_gets_no_instance() =>
        Assert.Matches("\nInstances=0\n", Read(Translate($"{Web},`api`:{{`image`:`app`,`scale`:0}}"), "api@.container"));

    [Fact]
    public void Two_builds_without_names_stay_two_images() =>
        Assert.Equal(["shop-api", "shop-web"], Translate("`api`:{`build`:{}},`web`:{`build`:{}}").BuiltImages.Keys);

    [Fact]
    public void No_route_is_proposed_for_a_database() =>
        Assert.DoesNotMatch("Route=", Read(Translate("`files`:{`image`:`minio`,`ports`:[{`target`:9000}]}"), "files.container"));

    private static string Read(ImportPlan plan, string name)
    {
        Assert.Empty(plan.Refusals);
        return plan.Files[$"{plan.Directory}/{name}"];
    }

    private ImportPlan Translate(string services, string keys = "`volumes`:{}")
    {
        string json = $"{{`name`:`shop`,`services`:{{{services}}},{keys}}}".Replace('`', '"');
        var project = new ComposeValue(JsonElement.Parse(json.Replace("~", _root, StringComparison.Ordinal)));
        return ComposeProject.Translate(project, $"{_root}/shop", $"{_root}/shop", _environment);
    }
}
