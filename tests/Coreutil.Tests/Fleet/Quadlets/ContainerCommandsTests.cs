using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;
using Coreutil.Fleetctl.Loading;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.Quadlets.EngineCommands;

namespace Coreutil.Tests.Fleet.Quadlets;

// docs/reference/container-files.md
public sealed class ContainerCommandsTests
{
    [Theory]
    [InlineData("Entrypoint=[\"a b\", \"c\"]\nExec=d", "--entrypoint|a b|IMAGE|c|d")]
    [InlineData("[Service]\nTimeoutStopSec=1min", "--stop-timeout|59|")]
    [InlineData("[Service]\nTimeoutSec=1min", "--stop-timeout|59|")]
    [InlineData("[Service]\nTimeoutStopSec=infinity", "--stop-timeout|31536000|")]
    [InlineData("[Service]\nTimeoutStopSec=0", "--stop-timeout|31536000|")]
    [InlineData("Entrypoint=[]", "--entrypoint||IMAGE")]
    [InlineData("HealthCmd=[\"CMD\", \"a\", \"it's\"]", @"--health-cmd|'a' 'it'\''s'|IMAGE")]
    [InlineData("HealthCmd=CMD-SHELL test \"${USER}\"", "--health-cmd|test \"${USER}\"|IMAGE")]
    [InlineData("HealthCmd=none\nHealthRetries=1", "--no-healthcheck|IMAGE")]
    [InlineData("ReadOnly=yes\nTmpfs=/run\nVolume=/a:/tmp/", "--read-only|--tmpfs|/var/tmp:exec,mode=1777|--tmpfs|/run|")]
    [InlineData("Exec=a ; $B \"\" #c", "IMAGE|a|;|$B||#c")]
    [InlineData("HealthCmd=[\"NONE\"]", "--no-healthcheck|IMAGE")]
    [InlineData("HealthCmd=[\"a b\"]", "--health-cmd|a b|IMAGE")]
    [InlineData("HealthCmd=[\"a\", \"b c\"]", "--health-cmd|'a' 'b c'|IMAGE")]
    [InlineData("User=app", "--user|app|IMAGE")]
    [InlineData("User=1\nGroup=2", "--user|1:2|IMAGE")]
    [InlineData("ReadOnly=yes\nReadOnly=off", "web_1|IMAGE")]
    [InlineData("DropCapability=all\nNoNewPrivileges=true", "--cap-drop|all|--security-opt=no-new-privileges|IMAGE")]
    [InlineData("SeccompProfile=/etc/a.json", "--security-opt|seccomp=/etc/a.json|IMAGE")]
    [InlineData("HostName=\"%p-%i\"", "--hostname|web-1|IMAGE")]
    [InlineData("AddDevice=/no/needed -/no/optional -/dev/null:/dev/a", "--device|/no/needed|--device|/dev/null:/dev/a|IMAGE")]
    [InlineData("StopTimeout=5\n[Service]\nTimeoutStopSec=1min", "never|--name|systemd-web_1|--stop-timeout|5|IMAGE")]
    [InlineData("Exec=\"a\\nb\"", "IMAGE|a\nb")]
    [InlineData("Entrypoint=/bin/app\nExec=old\nExec=new", "--entrypoint|/bin/app|IMAGE|new")]
    [InlineData("HealthCmd=CMD check", "--health-cmd|check|IMAGE")]
    [InlineData("HealthCmd=[\"CMD-SHELL\", \"a || b\"]", "--health-cmd|a || b|IMAGE")]
    [InlineData("HealthInterval=1s\nHealthRetries=2", "--health-interval|1s|--health-retries|2|IMAGE")]
    [InlineData("HealthStartPeriod=3s\nHealthTimeout=4s", "--health-start-period|3s|--health-timeout|4s|IMAGE")]
    [InlineData("Memory=1g\nPidsLimit=9\nStopSignal=SIGINT", "--memory|1g|--pids-limit|9|--stop-signal|SIGINT|IMAGE")]
    [InlineData("AddCapability=chown kill\nRunInit=1", "--cap-add|chown|--cap-add|kill|--init|IMAGE")]
    [InlineData("PublishPort=1:2\nPublishPort=3:4\nPublishPort=1:2", "--publish|1:2|--publish|3:4|IMAGE")]
    [InlineData("Volume=old:/a\nVolume=\nVolume=data-%i:/a b", "web_1|--volume|data-1:/a b|IMAGE")]
    [InlineData("Environment=A=1 B=%N\nEnvironment=A=%n", "--env|A=web@1.service|--env|B=web@1|IMAGE")]
    [InlineData("EnvironmentFile=/a /b\nPodmanArgs=--cpus 2", "--env-file|/a|--env-file|/b|--cpus|2|IMAGE")]
    [InlineData("ReadOnly=yes\nTmpfs=/run:size=1m", "--read-only|--tmpfs|/tmp:exec,mode=1777|")]
    [InlineData("HealthCmd=\"a\" \"b\"", "--health-cmd|\"a\" \"b\"|IMAGE")]
    [InlineData("Exec=$A\n[Service]\nEnvironment=B=2 A=1", "IMAGE|1")]
    [InlineData("[X-Fleet]\nConnect=db=shop-db:5432", "--add-host|db:")]
    public void Docker_gets_what_the_key_means_to_Podman(string lines, string expected) =>
        Assert.Contains(expected, Show(Load(Stored(lines), ContainerEngine.Docker)), StringComparison.Ordinal);

    [Theory]
    [InlineData("[X-Fleet]\nPort=80", "--publish|10.0.0.1:20001:80|--name|systemd-web_1|--env|PORT=80|IMAGE|80")]
    [InlineData("[X-Fleet]\nPort=auto", "--publish|10.0.0.1:20001:20001|--name|systemd-web_1|--env|PORT=20001|IMAGE|20001")]
    [InlineData("Network=host\n[X-Fleet]\nPort=auto", "--name|systemd-web_1|--network|host|--env|PORT=20001|IMAGE|20001")]
    [InlineData("Environment=PORT=1\n[X-Fleet]\nPort=80", "--publish|10.0.0.1:20001:80|--name|systemd-web_1|--env|PORT=80|IMAGE|80")]
    public void The_port_is_published_on_the_machines_address(string lines, string expected)
    {
        string loaded = Load(Stored($"Exec=$PORT\n{lines}"), ContainerEngine.Docker, port: 20001);

        Assert.Equal($"run|--label|fleet-machine=m1|--pull|never|{expected}", Show(loaded));
        Assert.Equal(20001, LoadedText.PortOf(loaded));
    }

    [Theory]
    [InlineData("", true, true)]
    [InlineData("", false, false)]
    [InlineData("LogDriver=journald", true, false)]
    [InlineData("LogOpt=max-size=1g", true, false)]
    [InlineData("PodmanArgs=--log-driver syslog", true, false)]
    [InlineData("PodmanArgs=--log-opt=max-size=1g", true, false)]
    [InlineData("PodmanArgs=--tty", true, true)]
    public void The_log_gets_a_bound_unless_the_file_or_the_engine_has_chosen(string lines, bool isEndless, bool getsBound)
    {
        string loaded = Load(Stored(lines), ContainerEngine.Docker, image: new() { HasEndlessLog = isEndless });

        Assert.Equal(getsBound, ArgumentsOf(loaded).Contains("max-size=10m"));
    }

    [Theory]
    [InlineData("[\"CMD\", \"/check\"]", true, true)]
    [InlineData("[\"CMD\", \"/check\"]", false, false)]
    [InlineData("[\"CMD-SHELL\", \"check\"]", true, false)]
    public void A_list_becomes_a_part_of_an_image_without_a_shell(string check, bool lacksShell, bool isBuiltIn)
    {
        string loaded = Load(Stored($"HealthCmd={check}"), ContainerEngine.Docker, image: new() { LacksShell = lacksShell });

        Assert.Equal(isBuiltIn, loaded.Contains("HEALTHCHECK CMD [\\\"/check\\\"]", StringComparison.Ordinal));
        Assert.NotEqual(isBuiltIn, ArgumentsOf(loaded).Contains("--health-cmd"));
    }

    [Theory]
    [InlineData("[\"CMD\", \"/check\"]", "CMD /check")]
    [InlineData("[\"CMD\", \"/check\", \"a b\"]", "[\"/check\", \"a b\"]")]
    [InlineData("[\"CMD-SHELL\", \"a b\"]", "[\"CMD-SHELL\", \"a b\"]")]
    public void Podman_gets_a_list_in_a_form_that_its_client_reads(string check, string expected) =>
        Assert.Contains(expected, ArgumentsOf(Load(Stored($"HealthCmd={check}"), ContainerEngine.Podman)));

    [Fact]
    public void A_directory_of_the_image_hides_no_mount_of_a_read_only_container()
    {
        string[] hidden = ["/run/a:uid=1", "/run/a/b:uid=1", "/run/ab:uid=1"];
        var file = Stored("ReadOnly=true\nVolume=/srv:/run/a");
        string loaded = Load(file, ContainerEngine.Docker, image: new() { HiddenDirectories = hidden });

        Assert.Equal(["/run/ab:uid=1"], ArgumentsOf(loaded).Intersect(hidden));
    }

    [Fact]
    public void A_secret_variable_prevails_and_stays_out_of_the_command()
    {
        var file = Stored("Environment=KEY=plain PATH=/plain\nExec=${KEY}\n[Service]\nEnvironmentFile=/etc/environment");
        string loaded = Load(file, ContainerEngine.Docker, secrets: new(["KEY"], ["PATH"], "/secrets"));

        Assert.EndsWith("web_1|--env|KEY|--env-file|/secrets|IMAGE|${KEY}", Show(loaded), StringComparison.Ordinal);
        Assert.Equal(("KEY=\"a\nb\"\n", "PATH= $c \n"), SecretEnvironment.Divide("KEY=old\nKEY=\"a\nb\"\nPATH=\" \\$c \"\n"));
    }

    [Fact]
    public void Any_value_of_set_arrives_as_it_is()
    {
        string[] pieces = [" ", "\"", "'", "\\", "$", "${PORT}", "$PORT", "%i", "%", ";", "#", "é", "a", "--rm", "`", "${A}"];
        var random = new Random(1);
        for (int round = 0; round < 300; round++)
        {
            string value = string.Concat(random.GetItems(pieces, random.Next(1, 6)));
            const string Text = "[Container]\nImage=web\nEnvironment=V=@V@\nExec=x @V@\n[Service]\nEnvironment=A=1\n[X-Fleet]\nPort=80\n";
            var file = ContainerSection.AsStored(new Placeholders(null, [], [$"V={value}"]).Fill("web.container", Text).File);

            string[] words = ArgumentsOf(Load(file, ContainerEngine.Podman, port: 20001));
            Assert.Contains($"V={value}", words);
            Assert.Equal(["x", value], words[^2..]);
        }
    }

    [Theory]
    [InlineData("Volume=data:/a", true)]
    [InlineData("Volume=/srv:/a:Z", true)]
    [InlineData("Volume=/srv:/a:Z,ro\nTmpfs=/b", false)]
    [InlineData("Volume=data:/a\n[X-Fleet]\nSticky=false", false)]
    public void A_writable_volume_makes_the_unit_sticky(string lines, bool isSticky) =>
        Assert.Equal(isSticky, XFleetRequirements.Read(Unit, Stored(lines)).IsSticky);

    [Fact]
    public void A_service_that_Quadlet_has_made_stays_as_it_is()
    {
        const string Text = "[X-Container]\nImage=web\nPod=a.pod\nVolume=a:/b\n[Service]\nExecStart=/usr/bin/podman run web\n";

        Assert.Same(ApplicationSettings.None, UnitText.ReadRequirements(Unit, UnitText.Read(Text)).Application);
    }

    [Fact]
    public void The_page_names_every_key()
    {
        string page = File.ReadAllText($"{Repository.Root}/docs/reference/container-files.md");

        Assert.All(ContainerKeys.Rows, key => Assert.Contains($"`{key.Name}`", page, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Environment=A=1", "A", true)]
    [InlineData("Environment=B=1", "A", false)]
    [InlineData("EnvironmentFile=/etc/web", "A", true)]
    [InlineData("EnvironmentFile=/etc/web", "CREDENTIALS_DIRECTORY", false)]
    [InlineData("EnvironmentFile=/etc/web", "SECRET", false)]
    [InlineData("StateDirectory=web", "STATE_DIRECTORY", true)]
    [InlineData("StateDirectory=web", "CACHE_DIRECTORY", false)]
    [InlineData("Nice=1", "NICE", false)]
    public void Only_a_variable_that_the_service_can_set_is_replaced(string setting, string name, bool isReplaced)
    {
        string variable = $"${{{name}}}";
        var file = Stored($"Exec={variable}\n[Service]\n{setting}");

        string loaded = Load(file, ContainerEngine.Docker, secrets: new([], ["SECRET"], "/secrets"));

        Assert.Equal(isReplaced, ArgumentsOf(loaded)[^1] != variable);
    }

    [Fact]
    public void A_container_sees_its_downloads_read_only_at_the_same_path()
    {
        string loaded = Load(Stored("Exec=${FETCH_DIRECTORY}/app"), ContainerEngine.Docker, fetched: "/f");

        Assert.EndsWith("/f:/f:ro,z|--name|systemd-web_1|--env|FETCH_DIRECTORY=/f|IMAGE|/f/app", Show(loaded), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "TimeoutStopSec", "30")]
    [InlineData("StopTimeout=300", "TimeoutStopSec", "320")]
    [InlineData("[Service]\nTimeoutStopSec=5min", "TimeoutStopSec", "5min")]
    [InlineData("[Service]\nRestart=always", "SuccessExitStatus", "143")]
    [InlineData("[Service]\nRestart=on-failure", "SuccessExitStatus", null)]
    [InlineData("[Service]\nType=notify", "Type", null)]
    [InlineData("Notify=true", "NotifyAccess", "all")]
    [InlineData("Notify=true\n[Service]\nType=oneshot", "Type", "oneshot")]
    [InlineData("HealthCmd=check\n[Service]\nType=oneshot", "ExecStartPost", null)]
    [InlineData("", "KillMode", "mixed")]
    [InlineData("", "RestartSec", "2")]
    [InlineData("", "SyslogIdentifier", "%N")]
    [InlineData("HealthCmd=none", "ExecStartPost", null)]
    [InlineData("HealthCmd=check\n[X-Fleet]\nOnce=true", "ExecStartPost", null)]
    [InlineData("Notify=true\n[Service]\nType=oneshot", "NotifyAccess", null)]
    public void The_service_has_the_settings_that_its_container_needs(string lines, string setting, string? expected) =>
        Assert.Equal(expected, ValuesOf(Load(Stored(lines), ContainerEngine.Podman), setting).LastOrDefault());

    [Theory]
    [InlineData("healthy", ContainerEngine.Docker, true, null, true)]
    [InlineData("healthy", ContainerEngine.Podman, false, null, true)]
    [InlineData("healthy", ContainerEngine.Podman, true, "healthy", false)]
    [InlineData("true", ContainerEngine.Podman, true, "container", false)]
    [InlineData("false", ContainerEngine.Podman, true, null, false)]
    public void A_start_waits_for_a_notification_or_else_asks_for_the_health(
        string notify, ContainerEngine engine, bool hasSystemd, string? notification, bool asks)
    {
        string question = $"ExecStartPost=/bin/sh -c {CommandWords.Quote(HealthScripts.Await)}";

        string loaded = Load(Stored($"HealthCmd=check\nNotify={notify}"), engine, hasSystemd: hasSystemd);

        Assert.Equal(notification, ArgumentsOf(loaded).SkipWhile(word => word != "--sdnotify").ElementAtOrDefault(1));
        Assert.Equal(notification is not null, ValuesOf(loaded, "Type").Contains("notify"));
        Assert.Equal(asks, loaded.Contains(question, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(ContainerEngine.Podman, true, true, false)]
    [InlineData(ContainerEngine.Podman, false, false, true)]
    [InlineData(ContainerEngine.Docker, false, false, false)]
    public void Podman_relies_on_systemd_for_cgroups_and_checks_only_where_it_runs(
        ContainerEngine engine, bool hasSystemd, bool staysInUnit, bool runsChecks)
    {
        string loaded = Load(Stored(""), engine, hasSystemd: hasSystemd);

        Assert.Equal(staysInUnit, ArgumentsOf(loaded).Contains("--cgroups"));
        Assert.Equal(staysInUnit, ValuesOf(loaded, "Delegate").Contains("yes"));
        Assert.Equal(runsChecks, loaded.Contains(CommandWords.Quote(HealthScripts.RunChecks), StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("always", false)]
    [InlineData("no", true)]
    public void A_start_that_is_not_repeated_waits_for_its_image(string restart, bool waits)
    {
        string loaded = Load(Stored($"[Service]\nRestart={restart}"), ContainerEngine.Docker);

        Assert.Equal(waits, ValuesOf(loaded, "ExecStartPre")[0].Contains("image inspect", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("ExecStartPre", "rm --force")]
    [InlineData("ExecStop", "stop")]
    [InlineData("ExecStopPost", "rm --force")]
    public void No_container_outlasts_its_unit_or_blocks_the_next_start(string setting, string command) =>
        Assert.Matches($"^-.* {command} .* systemd-web_1 /bin/engine$", ValuesOf(Load(Stored(""), ContainerEngine.Docker), setting)[^1]);

    [Fact]
    public void Docker_joins_further_networks_with_the_aliases_before_the_start()
    {
        string loaded = Load(Stored("Network=front\nNetwork=back\nNetworkAlias=web"), ContainerEngine.Docker);

        string[] steps = ValuesOf(loaded, "ExecStartPre");
        Assert.Matches("engine create .* --network front +--network-alias web ", steps[^2]);
        Assert.Matches("engine network connect +--alias=web back systemd-web_1$", steps[^1]);
        Assert.Equal("start|--attach|systemd-web_1", Show(loaded));
    }

    [Fact]
    public void Podman_joins_all_networks_at_once_and_keeps_no_log_of_its_own() => Assert.Matches(
        "^run .* --log-driver none .* --network front --network back ",
        string.Join(' ', ArgumentsOf(Load(Stored("Network=front\nNetwork=back"), ContainerEngine.Podman))));

    [Fact]
    public void A_container_of_Docker_stops_before_its_engine() =>
        Assert.Contains("\nAfter=docker.service\n", Load(Stored(""), ContainerEngine.Docker), StringComparison.Ordinal);

    [Fact]
    public void The_file_of_secrets_follows_the_own_files_and_leaves_other_variables()
    {
        var file = Stored("Environment=A=1\nEnvironmentFile=/own");

        string loaded = Load(file, ContainerEngine.Docker, secrets: new([], ["KEY"], "/secrets"));

        Assert.EndsWith("--env-file|/own|--env|A=1|--env-file|/secrets|IMAGE", Show(loaded), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("false", "ExecStartPost", HealthScripts.ReportStart)]
    [InlineData("false", "ExecStop", HealthScripts.Report)]
    [InlineData("healthy", "ExecStopPost", HealthScripts.Report)]
    public void A_failed_check_is_reported_while_its_container_exists(string notify, string setting, string script)
    {
        string loaded = Load(Stored($"HealthCmd=check\nNotify={notify}"), ContainerEngine.Docker);

        Assert.StartsWith($"-/bin/sh -c {CommandWords.Quote(script)}", ValuesOf(loaded, setting)[0], StringComparison.Ordinal);
    }

    [Fact]
    public void The_image_with_the_check_has_no_variables_and_lasts_for_one_run()
    {
        var file = Stored("HealthCmd=[\"/check\", \"$PORT\"]\nEntrypoint=/app\nExec=serve\nEnvironment=A=1\n[X-Fleet]\nPort=80");
        string copy = SettingsOf(file).Container!.TagWithCheck;

        string loaded = Load(file, ContainerEngine.Docker, 20001, new(["B"], ["C"], "/secrets"), new() { LacksShell = true });

        Assert.Collection(
            ValuesOf(loaded, "ExecStartPre")[^4..],
            step => Assert.Matches($" rmi --no-prune .* {copy} ", step),
            step => Assert.Matches(@" create +--name=systemd-web_1 +--pull=never +--entrypoint=/app \S+/web:\w+ serve$", step),
            step => Assert.Matches($" commit .*/check.*80.* systemd-web_1 {copy}$", step),
            step => Assert.Matches(" rm +--volumes systemd-web_1$", step));
        Assert.Equal([copy, "serve"], ArgumentsOf(loaded)[^2..]);
        Assert.Matches($" rmi --no-prune .* {copy} ", ValuesOf(loaded, "ExecStopPost")[^1]);
    }

    [Fact]
    public void Instances_do_not_share_the_image_with_the_check() =>
        Assert.NotEqual(SettingsOf("").Container!.TagWithCheck, ContainerSection.Of("web@2.service", Stored(""))!.TagWithCheck);

    private static string[] ValuesOf(string loaded, string setting) =>
        [.. new UnitFile([.. UnitFileReader.Read(loaded).Options.Select(placed => placed.Option)]).Values("Service", setting)];

    private static string Show(string loaded) => string.Join(
        '|', ArgumentsOf(loaded).Select(word => word.StartsWith(PinnedImage.OwnPrefix, StringComparison.Ordinal) ? "IMAGE" : word));
}
