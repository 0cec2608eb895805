using System.Text;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Fleetctl.Import;
using Coreutil.Fleetctl.Loading;
using Coreutil.Tests.Fleet.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Import;

// docs/reference/compose.md has the rules.
// The inputs have the forms that Docker Compose 5.5 prints, with ` for " and ~ for the project's directory.
public sealed class ImportTests : IDisposable
{
    private const string Shop = """
        {`name`:`shop`, `networks`:{`default`:{`name`:`shop_default`,`ipam`:{},`enable_ipv6`:false}},
         `volumes`:{`data`:{`name`:`shop_data`}}, `x-own`:1,
         `secrets`:{`key`:{`name`:`shop_key`,`file`:`~/my key`}},
         `services`:{
          `db`:{`image`:`postgres:17`, `command`:null, `restart`:`always`, `networks`:{`default`:null},
            `environment`:{`POSTGRES_DB`:`shop`,`POSTGRES_PASSWORD`:`hunter2`},
            `volumes`:[{`type`:`volume`,`source`:`data`,`target`:`/data`,`volume`:{}}]},
          `migrate`:{`image`:`shop:latest`, `command`:[`migrate`], `depends_on`:{`db`:{`condition`:`service_healthy`,`required`:true}}},
          `web`:{`image`:`shop`, `build`:{`context`:`~`}, `deploy`:{`replicas`:2,`resources`:{},`placement`:{}}, `links`:[`db:sql`],
            `networks`:{`default`:null}, `secrets`:[{`source`:`key`,`mode`:256}],
            `depends_on`:{`migrate`:{`condition`:`service_completed_successfully`}}}}}
        """;

    private readonly string _home = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public ImportTests()
    {
        Directory.CreateDirectory($"{_home}/conf");
        File.WriteAllText($"{_home}/conf/site", "");
    }

    public void Dispose() => Directory.Delete(_home, recursive: true);

    [Fact]
    public async Task A_project_becomes_units_on_one_machine_and_the_next_commands()
    {
        var run = await ImportAsync(Shop);

        Assert.EndsWith(
            """
            Add the line **/fleet-secrets to .dockerignore, so that no build copies your passwords into an image.
            Read the files, and then run:
              fleetctl secret set shop-key 'my key'
              fleetctl secret set shop-db.env out/fleet-secrets/db.env
              docker compose build
              docker tag shop localhost/shop-web
              fleetctl deploy --app shop out

            """,
            run.Output, StringComparison.Ordinal);
        Assert.Equal(
            "[Container]\nImage=docker.io/postgres:17\nPull=missing\nNetwork=default-net\nNetworkAlias=sql\nVolume=data:/data\n"
            + "Environment=POSTGRES_DB=shop\n\n[Service]\nRestart=always\n\n[X-Fleet]\nCredentialEnvironmentFile=@APP@-db.env\n"
            + "ImageVolumes=keep\n",
            Read("db.container"));
        Assert.Equal(
            "[Unit]\nAfter=db.service\n\n[Container]\nImage=localhost/shop-web\nExec=migrate\n\n"
            + "[X-Fleet]\nOnce=true\nMachineOf=db.service\n",
            Read("migrate.container"));
        Assert.EndsWith(
            "Secret=@APP@-key,target=/run/secrets/key,mode=0400\n\n[Service]\nRestart=on-failure\n\n"
            + "[X-Fleet]\nInstances=2\nMachineOf=db.service\nImageVolumes=keep\n",
            Read("web@.container"), StringComparison.Ordinal);
        Assert.Contains("services.migrate.depends_on.db\n  After= does not wait", run.Error, StringComparison.Ordinal);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode($"{_home}/out/fleet-secrets/db.env"));
    }

    [Theory]
    [InlineData("`ports`:[{`host_ip`:`::1`,`target`:53,`published`:`54`,`protocol`:`udp`}]", "PublishPort=[::1]:54:53/udp")]
    [InlineData("`ports`:[{`target`:70},{`host_ip`:`127.0.0.1`,`target`:81}]", "PublishPort=127.0.0.1::70\nPublishPort=127.0.0.1::81")]
    [InlineData("`entrypoint`:[`sh`,`-c`],`command`:[`a b`]", "Entrypoint=sh\nExec=-c \"a b\"")]
    [InlineData("`healthcheck`:{`interval`:`1m0s`,`retries`:2}", "HealthInterval=1m0s\nHealthRetries=2")]
    [InlineData("`healthcheck`:{`interval`:`5m0s`}", "HealthInterval=30s\nHealthRetries=30")]
    [InlineData("`healthcheck`:{`interval`:`1m10s`,`retries`:1}", "HealthInterval=30s\nHealthRetries=3")]
    [InlineData("`entrypoint`:[],`command`:[`a`,`b`]", "Entrypoint=a\nExec=b")]
    [InlineData("`command`:[`sh`,`-c`,`redis-server --requirepass $$P`]", "Exec=sh -c \"redis-server --requirepass $$P\"")]
    [InlineData("`ulimits`:{`core`:{},`nproc`:5}", "Ulimit=core=0:0\nUlimit=nproc=5")]
    [InlineData("`user`:`1:2`,`mem_limit`:`1073741824`,`cpus`:0.5", "User=1\nGroup=2\nMemory=1024m\nPodmanArgs=--cpus=0.5")]
    [InlineData("`stop_grace_period`:`1m30s`", "StopTimeout=90")]
    [InlineData("`environment`:{`discovery.type`:`single-node`}", "Environment=discovery.type=single-node")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`[ -e $$F ]`]}", "HealthCmd=[\"/bin/sh\", \"-c\", \"[ -e $$F ]\"]")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/conf`,`target`:`/c`,`read_only`:true}]", "Volume=../conf:/c:ro")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/conf/site`,`target`:`/c`}]", "Volume=../conf/site:/c:ro")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/new`,`target`:`/c`}]", "Volume=dir-new:/c")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/srv`,`target`:`/c`}]", "Volume=/srv:/c")]
    [InlineData("`volumes`:[{`type`:`volume`,`target`:`/c`}]", "Volume=web-c:/c")]
    [InlineData("`volumes`:[{`type`:`volume`,`source`:`v1`,`target`:`/c`,`volume`:{`nocopy`:true}}]", "Volume=v1:/c:nocopy")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/srv`,`target`:`/c`,`bind`:{`create_host_path`:false}}]", "Volume=/srv:/c")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/srv`,`target`:`/c`,`read_only`:true,`bind`:{}}]", "Volume=/srv:/c:ro")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/run/a.sock`,`target`:`/c`,`bind`:{}}]", "Volume=/run/a.sock:/c")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/srv/a b`,`target`:`/c`,`bind`:{}}]", "Volume=/srv/a b:/c")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~`,`target`:`/c`,`read_only`:true}]", "Volume=../:/c:ro")]
    [InlineData("`volumes`:[{`type`:`tmpfs`,`target`:`/c`,`read_only`:true}]", "Tmpfs=/c:ro")]
    [InlineData("`volumes`:[{`type`:`tmpfs`,`target`:`/c`,`tmpfs`:{`size`:`4096`,`mode`:1023}}]", "Tmpfs=/c:size=4096,mode=01777")]
    [InlineData("`configs`:[{`source`:`a`,`uid`:`1`,`gid`:`2`,`mode`:`0440`}]", "Secret=@APP@-a,target=/a,uid=1,gid=2,mode=0440")]
    [InlineData("`network_mode`:`none`,`container_name`:`web`", "Network=none")]
    [InlineData("`network_mode`:`host`,`container_name`:`front`", "Network=host\nContainerName=front")]
    [InlineData("`privileged`:false,`tty`:true", "PodmanArgs=--privileged=false\nPodmanArgs=--tty")]
    [InlineData("`shm_size`:`1500000`", "ShmSize=1500000")]
    [InlineData("`devices`:[{`source`:`/dev/a`,`target`:`/dev/b`,`permissions`:`r`}]", "AddDevice=/dev/a:/dev/b:r")]
    [InlineData("`devices`:[{`source`:`/dev/a`,`target`:`/dev/a`,`permissions`:`rwm`},`/dev/b`]", "AddDevice=/dev/a\nAddDevice=/dev/b")]
    [InlineData("`security_opt`:[`no-new-privileges:true`,`label=disable`]", "NoNewPrivileges=true\nSecurityLabelDisable=true")]
    [InlineData("`security_opt`:[`seccomp:/a.json`,`apparmor:own`]", "SeccompProfile=/a.json\nPodmanArgs=--security-opt=apparmor=own")]
    [InlineData("`entrypoint`:[``],`command`:[`/my app`,`b`]", "Entrypoint=[\"/my app\"]\nExec=b")]
    [InlineData("`healthcheck`:{`disable`:true,`test`:[`CMD`,`a`],`retries`:1}", "HealthCmd=none")]
    [InlineData("`healthcheck`:{`test`:[`CMD`,`/check`]}", "HealthCmd=[\"CMD\", \"/check\"]")]
    [InlineData("`healthcheck`:{`test`:[`CMD`,`/check`,`a b`]}", "HealthCmd=[\"/check\", \"a b\"]")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`a || exit 1`]}", "HealthCmd=a || exit 1")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`a\\nb`]}", "HealthCmd=[\"/bin/sh\", \"-c\", \"a\\nb\"]")]
    [InlineData("`environment`:{`USE_AUTH`:`true`},`command`:[`true`]", "Exec=true\nEnvironment=USE_AUTH=true")]
    [InlineData("`environment`:{`KEY_FILE`:`/run/secrets/a`}", "Environment=KEY_FILE=/run/secrets/a")]
    [InlineData("`environment`:{`UPSTREAM`:`web`,`UNSET`:null}", "Environment=UPSTREAM=web")]
    [InlineData("`cap_add`:[`CHOWN`,`KILL`],`cap_drop`:[`ALL`]", "AddCapability=CHOWN\nAddCapability=KILL\nDropCapability=ALL")]
    [InlineData("`read_only`:true,`init`:true,`stop_signal`:`SIGINT`", "RunInit=true\nStopSignal=SIGINT\nPodmanArgs=--read-only=true")]
    [InlineData("`deploy`:{`resources`:{`limits`:{`pids`:9,`memory`:`1048576`,`cpus`:2}}}", "PidsLimit=9\nMemory=1m\nPodmanArgs=--cpus=2")]
    [InlineData("`labels`:{`a`:`1%`},`logging`:{`options`:{`b`:`2`}},`sysctls`:{`c`:`3`}", "Label=a=1%%\nLogOpt=b=2\nSysctl=c=3")]
    [InlineData("`working_dir`:`/%h/$$A/@B@`", "WorkingDir=/%%h/$$A/@@B@@")]
    [InlineData("`ulimits`:{`nofile`:{`soft`:1,`hard`:2}}", "Ulimit=nofile=1:2")]
    [InlineData("`stop_grace_period`:`500ms`", "StopTimeout=1")]
    [InlineData("`security_opt`:[`no-new-privileges`,`seccomp:unconfined`]", "NoNewPrivileges=true\nSeccompProfile=unconfined")]
    [InlineData("`network_mode`:`bridge`,`extra_hosts`:[`db=192.0.2.1`]", "AddHost=db:192.0.2.1")]
    [InlineData("`networks`:{`host`:null,`back`:{`aliases`:[`web`,`api`]}}", "Network=host-net\nNetwork=back\nNetworkAlias=api")]
    [InlineData("`ports`:[{`mode`:`ingress`,`target`:1,`published`:`2`,`protocol`:`tcp`}]", "PublishPort=127.0.0.1:2:1")]
    [InlineData("`ports`:[{`target`:80,`protocol`:`udp`}]", "PublishPort=127.0.0.1::80/udp")]
    [InlineData("`ports`:[{`host_ip`:`0.0.0.0`,`target`:1,`published`:`2`}]", "PublishPort=0.0.0.0:2:1")]
    [InlineData("`secrets`:[{`source`:`a`,`target`:`b`}]", "Secret=@APP@-a,target=/run/secrets/b")]
    [InlineData("`secrets`:[{`source`:`a`,`target`:`/etc/b`}]", "Secret=@APP@-a,target=/etc/b")]
    [InlineData("`command`:[`[`,`a`]", "Exec=\"[\" a")]
    [InlineData("`healthcheck`:{`timeout`:`5s`,`start_period`:`2m`}", "HealthTimeout=5s\nHealthStartPeriod=2m")]
    [InlineData("`healthcheck`:{`interval`:`2m`,`retries`:0}", "HealthInterval=30s\nHealthRetries=12")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`a\\\\.b`]}", "HealthCmd=[\"/bin/sh\", \"-c\", \"a\\\\.b\"]")]
    [InlineData("`volumes`:[{`type`:`volume`,`source`:`v1`,`target`:`/c`,`read_only`:true,`consistency`:`cached`}]", "Volume=v1:/c:ro")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/a`,`target`:`/c`,`read_only`:true,`bind`:{`selinux`:`z`}}]", "Volume=/a:/c:ro,z")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/dev`,`target`:`/c`,`bind`:{`propagation`:`slave`}}]", "Volume=/dev:/c:slave")]
    public async Task A_key_becomes_its_setting(string keys, string lines)
    {
        await ImportAsync(Web(keys));

        const string Fleet = "\n[X-Fleet]\nImageVolumes=keep\n";
        Assert.Equal($"[Container]\nImage=example.com/app\n{lines}\n\n[Service]\nRestart=always\n{Fleet}", Read("web.container"));
    }

    [Theory]
    [InlineData("`volumes_from`:[`db`],`gpus`:[{`count`:-1}]", "volumes_from, services.web.gpus")]
    [InlineData("`networks`:{`n`:{`ipv4_address`:`10.0.0.2`}}", "networks.n.ipv4_address")]
    [InlineData("`network_mode`:`service:vpn`", "network_mode")]
    [InlineData("`hostname`:`a\\nImage=b`", "hostname")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/conf`,`target`:`/c`}]", "volumes[0]")]
    [InlineData("`volumes`:[{`type`:`volume`,`target`:`/a/b`},{`type`:`volume`,`target`:`/a-b`}]", "volumes[1]")]
    [InlineData("`command`:[`redis-server`,`--requirepass`,`hunter2`]", "command")]
    [InlineData("`command`:[`--accessAuthCode=hunter2`]", "command")]
    [InlineData("`command`:[`login`,`hunter2`],`environment`:{`DB_PASS`:`hunter2`}", "command")]
    [InlineData("`entrypoint`:[`app`,`redis://:hunter2@cache`]", "entrypoint")]
    [InlineData("`labels`:{`a.basicauth.users`:`ann:hunter2`}", "labels.a.basicauth.users")]
    [InlineData("`labels`:{`widget.key`:`hunter2`}", "labels.widget.key")]
    [InlineData("`logging`:{`options`:{`splunk-token`:`hunter2`}}", "logging.options.splunk-token")]
    [InlineData("`environment`:{`db.password`:`hunter2`}", "environment.db.password")]
    [InlineData("`pid`:`service:db`", "pid")]
    [InlineData("`security_opt`:[`seccomp:./a.json`]", "security_opt[0]")]
    [InlineData("`stop_grace_period`:`soon`", "stop_grace_period")]
    [InlineData("`network_mode`:`bridge`,`links`:[`db`]", "links")]
    [InlineData("`entrypoint`:[]", "entrypoint")]
    [InlineData("`working_dir`:`/a\\\\`", "working_dir")]
    [InlineData("`healthcheck`:{`test`:[`check`]}", "healthcheck.test")]
    [InlineData("`scale`:2", "scale")]
    [InlineData("`deploy`:{`restart_policy`:{`condition`:`often`}}", "deploy.restart_policy.condition")]
    [InlineData("`secrets`:[{`source`:`a`,`target`:`a,mode=0777`}]", "secrets[0]")]
    [InlineData("`volumes`:[{`type`:`image`,`source`:`a`,`target`:`/c`}]", "volumes[0]")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`/a:b`,`target`:`/c`}]", "volumes[0]")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/new`,`target`:`/c`,`read_only`:true}]", "volumes[0]")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`~/a`,`target`:`/a`},{`type`:`bind`,`source`:`~/a/b`,`target`:`/b`}]", "volumes[0]")]
    [InlineData("`ipc`:`container:db`", "ipc")]
    [InlineData("`blkio_config`:{`weight`:1,`weight_device`:[]}", "blkio_config")]
    [InlineData("`networks`:{`x-net`:{`priority`:1}}", "networks.x-net.priority")]
    [InlineData("`entrypoint`:[`app`,`--password`],`command`:[`hunter2`]", "command")]
    [InlineData("`volumes`:[{`type`:`volume`,`source`:`a`,`target`:`/c`,`volume`:{`subpath`:`b`}}]", "volumes[0].volume.subpath")]
    [InlineData("`volumes`:[{`type`:`bind`,`source`:`data`,`target`:`/c`}]", "volumes[0]")]
    [InlineData("`a\\u001bb`:1", "a?b")]
    public async Task A_key_that_cannot_be_carried_over_is_named_and_nothing_is_written(string keys, string named)
    {
        var run = await ImportAsync(Web(keys));

        Assert.Equal((1, ""), (run.Code, run.Output));
        Assert.StartsWith($"Cannot import: services.web.{named}\n", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", run.Error, StringComparison.Ordinal);
        Assert.False(Path.Exists($"{_home}/out"));
    }

    [Theory]
    [InlineData("`environment`:{`ANYTHING`:`hunter2`}")]
    [InlineData("`environment`:{`DB`:`postgres://ann:hunter2@db/`,`DB_NAME`:`hunter2`}")]
    [InlineData("`healthcheck`:{`test`:[`CMD`,`mysqladmin`,`ping`,`-phunter2`]}")]
    [InlineData("`healthcheck`:{`test`:[`CMD-SHELL`,`curl -su ann:hunter2 localhost`]}")]
    [InlineData("`environment`:{`DB`:`ann:hunter2@tcp(db)/shop`}")]
    public async Task A_password_goes_only_into_the_private_file(string keys)
    {
        var run = await ImportAsync(Web(keys));

        Assert.DoesNotContain("hunter2", Read("web.container") + run.Output + run.Error, StringComparison.Ordinal);
        Assert.Contains("hunter2", Read("fleet-secrets/web.env"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_password_that_is_the_name_of_the_image_gets_a_note()
    {
        var run = await ImportAsync(Web("`environment`:{`PASSWORD`:`app`},`command`:[`app`]"));

        Assert.StartsWith("Note: services.web.environment.PASSWORD\n  the password is a name", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_web_port_gets_a_route_and_a_surge_only_as_comments()
    {
        var run = await ImportAsync(Web("`ports`:[{`target`:22},{`target`:2368,`published`:`80`}]"));

        Assert.Matches(@"\n# Port=2368\n# Check=/\n# Route=.*\n# Surge=true .* destroys a database", Read("web.container"));
        Assert.Contains("services.web.ports[1]\n  an ingress holds this port", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("shop", "/etc/shop/start.sh", 0)]
    [InlineData("shop", "/bin/login shop", 1)]
    [InlineData("x7Kq92mfA", "/hooks/x7Kq92mfA", 1)]
    [InlineData("shop", "workshop shopping", 0)]
    [InlineData("shop", "login -xshop", 1)]
    [InlineData("x7Kq92mfA", "ax7Kq92mfAb", 1)]
    public async Task A_plain_word_in_a_path_is_no_password(string password, string command, int code) =>
        Assert.Equal(code, (await ImportAsync(Web($"`environment`:{{`DB_PASSWORD`:`{password}`}},`command`:[`{command}`]"))).Code);

    [Fact]
    public async Task A_file_of_the_same_checkout_is_uploaded_and_a_directory_of_the_machine_is_created()
    {
        Directory.CreateDirectory($"{_home}/.git");
        const string Site = "{`type`:`bind`,`source`:`~/conf/site`,`target`:`/c`,`read_only`:true}";

        await ImportAsync(Web($"`volumes`:[{Site},{{`type`:`bind`,`source`:`/srv/a`,`target`:`/a`,`bind`:{{}}}}]"), "/deploy");

        Assert.Matches(@"(?s)Volume=\.\./\.\./conf/site:/c:ro.*mkdir -p /srv/a", File.ReadAllText($"{_home}/deploy/out/web.container"));
    }

    [Fact]
    public async Task Odd_values_are_read_back_unchanged()
    {
        string[] words = ["", ";", "it's", "\"a\" \\", "a\r\n[Service]", "@APP@", "@@A@@", "ä", new('x', 130), "#b"];
        string value = string.Concat(words);

        await ImportAsync(Web($"`command`:{JsonSerializer.Serialize(words)},`environment`:{{`A`:{JsonSerializer.Serialize(value)}}}"));

        var (file, _) = new Placeholders("shop", [], []).Fill("web.container", Read("web.container"));
        Assert.Equal(words, UnitWords.Split(file.Options.Single(option => option.Name == "Exec").Value)!.Value.Select(word => word.Text));
        Assert.Equal(value, EnvironmentText.ParseFile(Read("fleet-secrets/web.env")).Single().Value);
    }

    [Theory]
    [InlineData("web@.container")]
    [InlineData("db.service")]
    [InlineData("fleet-secrets")]
    public async Task A_file_in_the_way_stays_and_a_second_attempt_succeeds_without_it(string name)
    {
        Directory.CreateDirectory($"{_home}/out");
        await File.WriteAllTextAsync($"{_home}/out/{name}", "mine");

        var run = await ImportAsync(Shop);

        Assert.Equal((1, "mine"), (run.Code, Read(name)));
        Assert.Contains(name, run.Error, StringComparison.Ordinal);
        File.Delete(Assert.Single(Directory.GetFileSystemEntries($"{_home}/out")));
        Assert.Equal(0, (await ImportAsync($"\uFEFF{Shop.ReplaceLineEndings("\r\n")}")).Code);
    }

    [Theory]
    [InlineData("", "standard input is empty")]
    [InlineData("services:\n  web:", "line 1 of standard input is not JSON")]
    [InlineData("[]", "the input should be a map")]
    [InlineData("{}", "the input has no services")]
    [InlineData("{`name`:`a`,`services`:{`b`:{`image`:`c`,`ports`:[`80:80`]}}}", "services.b.ports[0] should be a map")]
    [InlineData("{`name`:`a`,`services`:{`../b`:{`image`:`c`}}}", "Cannot import: services.../b")]
    [InlineData("{`name`:`a`,`services`:{`b`:{`image`:`c`,`environment`:[`A=1`]}}}", "services.b.environment should be a map")]
    [InlineData("{`name`:`a`,`services`:{`b`:{`image`:`c`,`user`:[`a`]}}}", "services.b.user should be a single value")]
    [InlineData("{`name`:`\\ud800`}", "an escape that is no character")]
    public async Task Input_that_Compose_has_not_written_is_refused(string input, string message)
    {
        var run = await ImportAsync(input);

        Assert.Equal(1, run.Code);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_failed_write_takes_back_the_secrets_before_it()
    {
        var plan = new ImportPlan("shop", $"{_home}/out");
        plan.AddSecret(new(default), "key", "hunter2");
        plan.Files[$"{_home}/conf/site"] = "in the way";

        Assert.Throws<IOException>(() => ImportFiles.Write(plan));

        Assert.False(Path.Exists($"{_home}/out"));
        Assert.Empty(File.ReadAllText($"{_home}/conf/site"));
    }

    [Fact]
    public async Task A_check_with_a_password_runs_from_the_secret_beside_the_other_variables()
    {
        await ImportAsync(Web("`environment`:{`A`:`a$$b`},`healthcheck`:{`test`:[`CMD`,`redis-cli`,`-a`,`x y`]}"));

        var variables = EnvironmentText.ParseFile(Read("fleet-secrets/web.env")).Select(variable => $"{variable.Key}={variable.Value}");
        Assert.Equal(["A=a$b", "FLEET_HEALTH_COMMAND=redis-cli -a 'x y'"], variables);
        Assert.Contains("HealthCmd=sh -c \"$$FLEET_HEALTH_COMMAND\" || exit 1\n", Read("web.container"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_message_for_broken_JSON_does_not_quote_it()
    {
        var run = await ImportAsync("{`PASSWORD`:\ntopsecret}");

        Assert.StartsWith("Error importing: line 2 of standard input is not JSON\n", run.Error, StringComparison.Ordinal);
        Assert.DoesNotMatch("topsecret", run.Error);
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("compose.yaml out", false)]
    [InlineData("out", true)]
    public async Task An_import_needs_one_directory_and_a_pipe(string words, bool isTerminal)
    {
        var context = EngineCommands.Silent with { IsInputTerminal = isTerminal, OpenBytes = () => (Stream.Null, Stream.Null) };

        Assert.Equal(2, await ImportCommand.RunAsync(context, words.Split(' '), _home, TestContext.Current.CancellationToken));
    }

    private static string Web(string keys) =>
        "{`name`:`shop`,`services`:{`web`:{`image`:`example.com/app`,`restart`:`always`," + keys + "}}}";

    private string Read(string name) => File.ReadAllText($"{_home}/out/{name}");

    private async Task<ProgramRun> ImportAsync(string json, string below = "")
    {
        using var input = new MemoryStream(Encoding.UTF8.GetBytes(json.Replace('`', '"').Replace("~", _home, StringComparison.Ordinal)));
        using var output = new StringWriter();
        using var error = new StringWriter();
        var context = new AppletContext
        {
            Out = output,
            Error = error,
            In = TextReader.Null,
            InvokedAs = "fleetctl",
            ExecutablePath = "/proc/self/exe",
            Environment = [],
            OpenBytes = () => (input, Stream.Null),
        };
        int code = await ImportCommand.RunAsync(context, ["out"], _home + below, TestContext.Current.CancellationToken);
        return new(code, output.ToString(), error.ToString());
    }
}
