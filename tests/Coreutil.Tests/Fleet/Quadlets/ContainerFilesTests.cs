using System.Text;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Quadlets;

/// <summary>Gives <c>.container</c> files to fleetctl, for simulated machines with Docker.</summary>
public sealed class ContainerFilesTests : IDisposable
{
    private static readonly string _head = $"[Container]\nImage=web@sha256:{new string('a', 64)}\n";

    private readonly ScriptedFleet _fleet = new();
    private readonly string _folder;

    public ContainerFilesTests() => _folder = _fleet.Folder();

    private string Plan => $"deploy --dry-run --diff --app shop {_folder}";

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Pod=a.pod", "3: Pod= is not a key of [Container] that fleet supports: there are no pods")]
    [InlineData("\nVolumes=a:/b", "4: Volumes= is not a key of [Container] that fleet supports: did you mean Volume=?")]
    [InlineData("Volume=./data:/a", "3: Volume= would write to shipped files")]
    [InlineData("Volume=/data", "3: Volume= has no name")]
    [InlineData("Volume=data:/a:ro # why", "3: Volume= has the unknown option")]
    [InlineData("Volume=conf/a:/a", "3: Volume= has a source that is neither")]
    [InlineData("Port=80", "3: Port= belongs into [X-Fleet]")]
    [InlineData("PublishPort=99999:80", "3: PublishPort= is not")]
    [InlineData("Exec=[\"a\"]", "3: Exec= is not JSON")]
    [InlineData("Image=--privileged", "3: Image= is not")]
    [InlineData("ContainerName=web", "3: ContainerName= is the same for all instances")]
    [InlineData("Environment=A=two words", "3: Environment= has a word that is not NAME=VALUE")]
    [InlineData("Environment=A=a%2Fb", "3: Environment= has a %")]
    [InlineData("Exec=\"a", "3: Exec= has a quote")]
    [InlineData("ReadOnly=ture", "3: ReadOnly= is not true or false")]
    [InlineData("Secret=a-b,type=env", "3: Secret= is not")]
    [InlineData("PodmanArgs=-v /a:/b", "3: PodmanArgs= has -v")]
    [InlineData("[Service]\nUser=app", "4: User= in [Service]")]
    public void A_faulty_line_is_named_before_anything_changes(string lines, string message)
    {
        string good = _fleet.Write("a.service", ScriptedFleet.Text("a"));
        string bad = Write("web@", lines);

        _fleet.Expect(1, $"submit {good} {bad}").Says($"{bad}:{message}");
        _fleet.Expect(1, $"deploy --app shop {_folder}").Says($"{bad}:{message}");
        Assert.Empty(_fleet.Registry.Jobs);
    }

    [Theory]
    [InlineData("Volume=data:/data   # uploads", "Volume= has a # that becomes a part of the value")]
    [InlineData("Environment=FORMAT=%Y-%m-%d", "Environment= has a format")]
    public void A_line_that_means_something_else_is_refused(string line, string reason)
    {
        Write("web", line);

        _fleet.Expect(1, Plan).Says(reason);
    }

    [Theory]
    [InlineData("FROM=\"${NAME}\"", true)]
    [InlineData("FROM='${NAME}'", false)]
    [InlineData("#FROM=$NAME", false)]
    [InlineData("HASH=$2y$10$abc", false)]
    public void A_secret_that_refers_to_its_own_variable_gets_a_note(string line, bool isNoted)
    {
        string told = _fleet.Type($"secret set shop.env {_fleet.Write("shop.env", $"NAME=shop\n{line}\n")}");

        Assert.Equal(isNoted, told.Contains("line 2 of shop.env the value names another variable", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("DB_PASSWORD=hunter2", false)]
    [InlineData("hunter2", true)]
    [InlineData("QQ==", true)]
    [InlineData("QUI=", true)]
    [InlineData("postgres://db?sslmode=disable", true)]
    public void The_line_break_of_a_secret_gets_a_note_except_in_a_file_of_variables(string line, bool isNoted)
    {
        string told = _fleet.Type($"secret set login {_fleet.Write("login", $"{line}\n")}");

        Assert.Equal(isNoted, told.Contains("line break", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("PASSWORD=bär", "latin1", true)]
    [InlineData("# für a=b", "latin1", false)]
    [InlineData("PASSWORD=bär", "utf-8", false)]
    [InlineData("PASSWORD=bär", "utf-16", false)]
    public void A_secret_variable_that_would_lose_a_character_gets_a_note(string line, string encoding, bool isNoted)
    {
        File.WriteAllText($"{_folder}/shop.env", $"NAME=shop\n{line}\n", Encoding.GetEncoding(encoding));

        string told = _fleet.Type($"secret set shop.env {_folder}/shop.env");

        Assert.Equal(isNoted, told.Contains("is not UTF-8", StringComparison.Ordinal));
    }

    [Fact]
    public void A_setting_that_no_engine_has_is_refused_until_it_is_removed()
    {
        Write("web", "Timezone=local");
        _fleet.Expect(1, Plan).Says("Timezone= needs Podman");

        Write("web", "Environment=TZ=UTC");
        _fleet.Type(Plan);
    }

    [Fact]
    public void A_second_application_is_told_to_mount_a_file_of_the_system_read_only()
    {
        Write("web", "Exec=/bin/web\nVolume=/etc/localtime:/etc/localtime");
        _fleet.Type($"deploy --app first {_folder}");

        _fleet.Expect(1, Plan).Says("add :ro");
    }

    [Theory]
    [InlineData("")]
    [InlineData("Volume=/srv/conf:/conf:ro")]
    public void A_unit_that_keeps_the_volumes_of_its_image_waits_for_their_machine(string line)
    {
        _fleet.Type($"start {Write("db", $"Exec=/bin/db\n{line}\n[X-Fleet]\nImageVolumes=keep")}");
        string home = _fleet.Registry.Jobs["db.service"].TargetMachine!;
        _fleet.Type("unload db");
        _fleet.Type($"drain {home}");

        _fleet.Expect(1, "start db").Says("waits for its data");
        _fleet.Type($"undrain {home}");
        _fleet.Type("start db");
        Assert.Equal(home, _fleet.Registry.Jobs["db.service"].TargetMachine);
    }

    [Fact]
    public void Commands_take_the_name_of_the_file_and_why_names_the_engine()
    {
        _fleet.Type($"scale --no-block {Write("web@", "Timezone=local")} 1");
        _fleet.Type($"start --no-block {_folder}/web@2.container");
        _fleet.Pass(5);

        _fleet.Fleetctl("why web@1.container").Text.Says("its container engine is Docker, and this unit's Timezone= needs Podman");
        _fleet.Type("cat web@2").Says("Timezone=local");
        _fleet.Type("destroy web@1.container web@2.container");
        Assert.DoesNotContain(_fleet.Registry.Jobs.Keys, name => name != "web@.service");
    }

    [Fact]
    public void A_service_whose_name_ends_with_container_keeps_its_short_name()
    {
        _fleet.Write("web.container.service", ScriptedFleet.Text("a"));
        _fleet.Type($"submit {_folder}/web.container {_fleet.Write("web.service", ScriptedFleet.Text("b"))}");
        _fleet.Type("destroy web.container");

        Assert.Equal(["web.service"], _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void A_stored_service_starts_beside_a_broken_container_file()
    {
        _fleet.Start(ScriptedFleet.Text("a"), "web");
        Write("web", "[broken");

        Assert.DoesNotContain("web.container", _fleet.Type($"start {_folder}/web"), StringComparison.Ordinal);
    }

    [Fact]
    public void Only_the_name_of_a_container_file_replaces_an_ordinary_service()
    {
        _fleet.Start(ScriptedFleet.Text("a"), "web");
        Write("web", "[broken");
        _fleet.Type($"start --replace {_folder}/web");

        string file = Write("web", "Exec=new");
        _fleet.Type($"start --replace --no-block {_folder}/web.service");
        Assert.DoesNotContain("Exec=new", _fleet.Type("cat web"), StringComparison.Ordinal);

        _fleet.Type($"start --replace --no-block {file}");
        _fleet.Type("cat web").Says("Exec=new");
    }

    [Fact]
    public void Names_get_the_prefix_however_the_file_was_saved()
    {
        Write("db", "ContainerName=base\nNetwork=back.network\nVolume=data.volume:/a");
        _fleet.Write("data.volume", "[Volume]\nVolumeName=files\n");
        string web = Write("web", "Network=back\nExec=a \\\n  b\n[Unit]\nRequires=back.network\n[X-Fleet]\nMachineOf=db.container");
        string plan = _fleet.Type(Plan);

        plan.Says("+ContainerName=shop-base\n+Network=shop-back\n+Volume=shop-files:/a\n+NetworkAlias=db\n+NetworkAlias=base\n");
        plan.Says("+MachineOf=shop-db.service");
        Assert.DoesNotMatch(@"Requires|\.container:\d", plan);
        foreach (var (_, bytes) in SavedText.VariantsOf(File.ReadAllText(web)))
        {
            File.WriteAllBytes(web, bytes);
            _fleet.Type(Plan).Says(plan[plan.IndexOf("---", StringComparison.Ordinal)..]);
        }
    }

    [Theory]
    [InlineData("db")]
    [InlineData("renamed")]
    public void A_destroyed_unit_returns_to_its_volume_although_other_machines_are_emptier(string name)
    {
        _fleet.Type($"load {Write("db", "Volume=data:/a")}");
        string home = _fleet.Registry.Jobs["db.service"].TargetMachine!;
        _fleet.Type("destroy db");
        _fleet.Start(ScriptedFleet.Text("busy", $"MachineID={home}"), "busy");
        _fleet.Pass(5);

        _fleet.Type($"load {Write(name, "Volume=data:/a")}");
        Assert.Equal(home, _fleet.Registry.Jobs[$"{name}.service"].TargetMachine);
    }

    [Fact]
    public void An_adopted_unit_keeps_its_volume()
    {
        _fleet.Type($"submit {Write("db", "Volume=data:/a")}");
        Write("db", "Volume=data:/a\nVolume=more:/b");

        string plan = _fleet.Type($"{Plan} --adopt");
        plan.Says("+Volume=shop-more:/b");
        Assert.DoesNotContain("data:/a", plan, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Volume=/srv/data:/a", "Volume=/srv/x/../data/sub/:/a", true)]
    [InlineData("Volume=shop-data:/a", "Volume=data:/a", true)]
    [InlineData("[Service]\nStateDirectory=db", "Volume=/var/lib/db:/a", true)]
    [InlineData("Volume=/srv/data:/a", "Volume=/srv/data2:/a\nVolume=/srv:/b:ro", false)]
    public void The_writable_path_of_another_is_refused(string other, string own, bool isRefused)
    {
        _fleet.Type($"submit {Write("other", other)}");
        File.Delete($"{_folder}/other.container");
        Write("db", own);

        _fleet.Expect(isRefused ? 1 : 0, Plan).Says(isRefused ? "is in use by other.service" : "shop-db.service");
    }

    [Theory]
    [InlineData("Network=back", "shares Network=shop-back")]
    [InlineData("Volume=data:/a", "shares Volume=shop-data")]
    [InlineData("ContainerName=same", "would replace each other's container")]
    [InlineData("PublishPort=0.0.0.0:81:80", "PublishPort=81 collides")]
    public void Units_may_not_depend_on_the_chance_of_meeting(string line, string message)
    {
        Write("one", line);
        Write("two", line);

        _fleet.Expect(1, Plan).Says(message);
    }

    private string Write(string name, string lines) => _fleet.Write($"{name}.container", $"{_head}{lines}\n");
}
