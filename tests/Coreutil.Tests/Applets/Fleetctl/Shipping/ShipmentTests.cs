using System.Net.Sockets;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Applets.Fleetctl.Shipping;

// docs/reference/fetch.md has the rules.
public sealed class ShipmentTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("ship-").FullName;
    private readonly StringWriter _output = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _output.Dispose();
        Disk.Remove(new(_root));
    }

    // Another checksum here would restart each shipped unit at its next deployment, so the changelog must say it.
    [Fact]
    public void The_checksum_depends_on_the_executable_bit_but_not_on_times_modes_order_or_process()
    {
        string longName = new('n', 200);
        Write("one/app/a", $"one/app/lib/{longName}", $"two/app/lib/{longName}", "two/app/a");
        File.SetLastWriteTimeUtc($"{_root}/two/app/a", DateTime.UnixEpoch.AddDays(1));
        File.SetUnixFileMode($"{_root}/two/app/a", UnixFileMode.UserRead);

        string first = Pack("./one/app");
        Assert.StartsWith("cluster:app.tar.gz sha256:ea38ada051407ac8787b08519", first, StringComparison.Ordinal);
        Assert.Equal(first, Pack("./two/app/"));

        File.SetUnixFileMode($"{_root}/two/app/a", Disk.Private);
        Assert.NotEqual(first, Pack("./two/app"));
    }

    [Fact]
    public async Task A_machine_gets_odd_names_links_empty_directories_and_executable_bits()
    {
        string[] names = ["a b", "line\nbreak", "back\\slash", "-x", "blank ", new('ä', 60), new('x', 100), $"{new string('d', 255)}/😀"];
        Write([.. names.Select(name => $"my app/{name}")]);
        File.SetUnixFileMode($"{_root}/my app/-x", Disk.Private);
        File.CreateSymbolicLink($"{_root}/my app/link", names[^1]);
        File.CreateSymbolicLink($"{_root}/my app/loop", ".");
        File.CreateSymbolicLink($"{_root}/my app/python", "/no/python");
        Directory.CreateDirectory($"{_root}/my app/empty");

        string tree = $"{await ShipAsync("\"./my app\" dir=web")}/web";

        Assert.All(names, name => Assert.Equal(Path.GetFileName(name), File.ReadAllText($"{tree}/{name}")));
        Assert.Equal(["-x"], names.Where(name => File.GetUnixFileMode($"{tree}/{name}").HasFlag(UnixFileMode.OtherExecute)));
        Assert.Equal(names[^1], new FileInfo($"{tree}/link").LinkTarget);
        Assert.Equal(".", new FileInfo($"{tree}/loop").LinkTarget);
        Assert.Empty(Directory.GetFileSystemEntries($"{tree}/empty"));
        Assert.NotEqual(DateTime.UnixEpoch, File.GetLastWriteTimeUtc($"{tree}/a b"));
        Assert.StartsWith("Note: absolute links in ./my app: python.", _output.ToString(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("server")]
    [InlineData(".env")]
    [InlineData("ä #1?100%i.jar")]
    public async Task A_single_file_keeps_its_name(string name)
    {
        Write($"out/{name}");

        Assert.Equal(name, File.ReadAllText($"{await ShipAsync($"\"./out/{name}\"")}/{name}"));
    }

    [Theory]
    [InlineData("app", "*.log", "a.log lib/b.log lib/deep/c.log")]
    [InlineData("app", "\uFEFF/*.log \r\n# web\r\n", "a.log")]
    [InlineData("app", "./web", "web")]
    [InlineData("app", "web/\ndeep/", "lib/deep/c.log")]
    [InlineData("app", "lib/**/*.log", "lib/b.log lib/deep/c.log")]
    [InlineData("app", "**/deep", "lib/deep/c.log")]
    [InlineData("app", "lib/**\n!lib/b.log", "lib/deep/c.log")]
    [InlineData("app", "[!a].log\n!c.*", "lib/b.log")]
    [InlineData("app/lib", "/*.log", "lib/b.log")]
    [InlineData(".", "app/web\n/a.log\nc.log", "lib/deep/c.log web")]
    public void A_fleetignore_has_the_patterns_of_git(string place, string rules, string left)
    {
        string[] names = ["a.log", "lib/b.log", "lib/deep/c.log", "web"];
        Write([.. names.Select(name => $"app/{name}")]);
        File.WriteAllText($"{_root}/{place}/.fleetignore", rules);

        var shipped = new SourceTree($"{_root}/app", _root, Cancel).Entries.Select(entry => entry.Name);

        Assert.Equal(left.Split(' '), names.Except(shipped));
    }

    [Fact]
    public async Task What_stays_behind_without_a_rule_is_named()
    {
        Write("app/.env", "app/.env.local", "app/.env.public", "app/.git/HEAD", "app/.hidden", "app/#.env#", "app/prod.env");
        File.WriteAllText($"{_root}/app/.fleetignore", ".env.local\n!.env.public\n");
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint($"{_root}/app/socket"));

        string tree = await ShipAsync("./app");

        Assert.Equal([".env.public", ".hidden"], Directory.GetFileSystemEntries(tree).Select(Path.GetFileName).Order());
        Assert.Matches(@"^Note: left out of ./app: #.env#, .env, .git, prod.env\. .*\nNote: left out of ./app: socket\.", _output.ToString());
    }

    [Theory]
    [InlineData("./none", "The path begins at the unit file's directory")]
    [InlineData("./app-%i", "has no specifiers")]
    [InlineData("./my app", "double quotes")]
    [InlineData("./app login=token", "only a URL needs")]
    [InlineData("./app format=zip", "format= is only for a file")]
    [InlineData("./app", "the link link leads to ../huge, outside")]
    [InlineData("./private", "has no file to ship")]
    [InlineData("./huge", "with file it exceeds the limit of 4G")]
    [InlineData("./huge/file", "exceeds the limit of 4G")]
    public void A_path_that_cannot_be_shipped_is_refused_with_the_cause(string line, string cause)
    {
        Write("app/web", "private/.env", "huge/file");
        File.CreateSymbolicLink($"{_root}/app/link", "../huge");
        using (var huge = File.OpenWrite($"{_root}/huge/file"))
        {
            huge.SetLength(UploadLimits.Bytes + 1);
        }

        Assert.Contains(cause, Assert.Throws<FleetApiException>(() => Pack(line)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("w")]
    [InlineData("web and more")]
    public void A_file_that_changes_its_length_meanwhile_fails_the_packing(string content)
    {
        Write("app/web");
        var packer = new Packer(new($"{_root}/app", _root, Cancel), Cancel);
        File.WriteAllText($"{_root}/app/web", content);

        var failure = Assert.Throws<IOException>(() => packer.WriteTo(Stream.Null));

        Assert.StartsWith("web has changed", failure.Message, StringComparison.Ordinal);
        Assert.Equal(content.Length, packer.BytesRead);
    }

    [Fact]
    public async Task Other_users_cannot_list_the_cache_of_an_earlier_release()
    {
        Disk.CreatePublic($"{_root}/cache");

        await new FetchCache($"{_root}/cache", 1 << 20, new SteppedTime()).CleanAsync([]);

        Assert.Equal(Disk.Private | Disk.Executable, File.GetUnixFileMode($"{_root}/cache"));
    }

    [Theory]
    [InlineData("ExecStart=~/bin/run", "#!/bin/sh\n", "^$")]
    [InlineData("ExecStart=~/bin/rum", "", "^a.service: the program bin/rum of ExecStart= is not in the upload")]
    [InlineData("ExecStart=~/bin", "", "^a.service: .* is not in the upload")]
    [InlineData("ExecStartPre=~/link/plain", "", "^a.service: .* is not executable")]
    [InlineData("ExecStart=~/link/run", "#!/bin/sh\r\n", "^a.service: .* CRLF")]
    [InlineData("ExecStart=~/bin/run", "#!/usr/bin/env node\r\n", "^a.service: .* CRLF")]
    [InlineData("ExecStart=~/bin/run", "#!/usr/bin/perl -w\r\n", "^Note: .* CRLF")]
    [InlineData("ExecStart=~/bin/run", "#!/home/ann/.venv/bin/python\n", "^Note: .* has /home/ann/.*python -m")]
    [InlineData("ExecStart=~/bin/run", "\uFEFF#!/bin/sh\n", "^a.service: .* byte order mark")]
    [InlineData("ExecStart=~/bin/run", "\n#!/bin/sh\n", "^Note: .* has no #! line")]
    [InlineData("ExecStart=~/bin/run", "\u007FELF", "^$")]
    [InlineData("ExecStart=-~/none", "", "^Note: .* is not in the upload")]
    [InlineData("ExecReload=~/none", "", "^harm: .* is not in the upload")]
    [InlineData("ExecStartPre=/bin/chmod +x ~/bin/plain\nExecStart=~/bin/plain", "", "^Note: .* not executable")]
    [InlineData("ExecStart=/bin/sh ~/bin/plain", "", "^$")]
    [InlineData("ExecStart=~/bin/%i", "", "^$")]
    [InlineData("ExecStart=~/loop", "", "^$")]
    [InlineData("ExecStart=~/lib/a\n[X-Fleet]\nFetch=./a.zip dir=lib", "", "^$")]
    [InlineData("ExecStart=~/a\n[X-Fleet]\nFetch=./a.zip dir=lib", "", "^a.service: .* is not in the upload")]
    [InlineData("ExecStart=~/plain\n[X-Fleet]\nFetch=./app/bin/plain", "", "^$")]
    [InlineData("ExecStartPre=+/bin/build\nExecStart=~/none", "", "^Note: .* is not in the upload")]
    [InlineData("BindPaths=/opt:~/bin\nExecStart=~/bin/none", "", "^Note: .* is not in the upload")]
    [InlineData("ExecStart=~/1/run\n[X-Fleet]\nFetch=./app/bin dir=%i", "", "^$")]
    [InlineData("ExecStart=~/none\n[Unit]\nConditionPathExists=/opt/none", "", "^Note: .* is not in the upload")]
    [InlineData("ExecStartPost=~/none", "", "^a.service: .* is not in the upload")]
    [InlineData("ExecStopPost=~/none", "", "^harm: .* is not in the upload")]
    [InlineData("ExecStopPost=-~/none", "", "^Note: .* is not in the upload")]
    [InlineData("ExecStart=+~/none", "", "^a.service: .* is not in the upload")]
    [InlineData("ExecStart=~/none\nExecStart=\nExecStart=/bin/true", "", "^$")]
    [InlineData("ExecStartPre=-~/none\nExecStart=~/bin/plain", "", "^a.service: .* not executable")]
    [InlineData("ExecStartPre=/bin/chmod +x /srv/a\nExecStart=~/bin/plain", "", "^a.service: .* not executable")]
    [InlineData("ExecStartPre=/bin/cat ~/bin/plain\nExecStart=~/bin/plain", "", "^a.service: .* not executable")]
    [InlineData("ExecStartPre=/bin/sed -i s/.$// ~/bin/run\nExecStartPre=/bin/true\nExecStart=~/bin/run", "#!/bin/sh\r\n", "^Note")]
    [InlineData("BindReadOnlyPaths=/opt:~/bin\nExecStart=~/bin/none", "", "^Note: .* is not in the upload")]
    [InlineData("ExecStart=~/bin/run", "#!/usr/bin/env -S perl -w\r\n", "^Note: .* CRLF")]
    [InlineData("ExecStart=~/lib/run\n[X-Fleet]\nFetch=./app/bin dir=lib", "#!/bin/sh\n", "^$")]
    [InlineData("ExecStart=~/lib/plain\n[X-Fleet]\nFetch=./app/bin/plain dir=lib", "", "^$")]
    [InlineData("ExecStart=~/inner\n[X-Fleet]\nFetch=./app/bin/plain format=tar", "", "^$")]
    [InlineData("ExecStart=~/library\n[X-Fleet]\nFetch=./a.zip dir=lib", "", "^a.service: .* is not in the upload")]
    public void Only_a_program_that_cannot_start_is_refused(string lines, string script, string expected)
    {
        Write("app/bin/plain", "a.zip");
        File.WriteAllText($"{_root}/app/bin/plain", "#!/bin/sh\n");
        File.WriteAllText($"{_root}/app/bin/run", script);
        File.SetUnixFileMode($"{_root}/app/bin/run", Disk.Public);
        File.CreateSymbolicLink($"{_root}/app/link", "bin");
        File.CreateSymbolicLink($"{_root}/app/loop", "loop");
        string text = $"[X-Fleet]\nFetch=./app\n[Service]\n{lines}\n".Replace("~", "${FETCH_DIRECTORY}", StringComparison.Ordinal);
        using var paths = new PackedPaths(CreateContext());
        var unit = new LocalUnit("a.service", $"{_root}/a.service", new(UnitText.Read(text)));
        File.WriteAllText(unit.Path, text);

        var refusal = Record.Exception(() => Array.ForEach(paths.Judge(unit, Cancel).Harms, harm => _output.Write($"harm: {harm.Text}")));

        Assert.Matches(expected, refusal?.Message ?? _output.ToString());
    }

    [Fact]
    public void All_units_of_a_command_get_the_same_version()
    {
        Write("app/web");
        using var shipment = Create(files: null);
        var first = shipment.Pack(UnitWith("./app"), _root, Cancel);
        Write("app/later");

        Assert.Equal(first.Serialise(), shipment.Pack(UnitWith("./app/"), _root, Cancel).Serialise());
    }

    [Fact]
    public void Only_fleetctl_takes_a_local_path_and_no_upstream_machine_takes_an_upload()
    {
        Write("app/web");

        Assert.Empty(XFleetWarnings.Find("a.service", UnitWith("./app dir=%p").Serialise()));
        Assert.Matches("only coreutil's fleetctl", UnitText.FromOptions("a.service", UnitWith("./app").Options).Refusal);
        Assert.True(new StoredUnit("", UnitWith(Pack("./app")).Serialise()).NeedsNewerFleetd);
    }

    [Theory]
    [InlineData("CFFAEDFE0C000001", true)]
    [InlineData("CAFEBABE00000002", true)]
    [InlineData("CAFEBABE00000041", false)] // A class of Java 21.
    [InlineData("7F454C4602010100", false)]
    [InlineData("CF", false)]
    public void A_file_for_macOS_gets_a_warning_in_a_directory_and_alone(string header, bool isForMac)
    {
        Write("app/node_modules/a.node");
        File.WriteAllBytes($"{_root}/app/node_modules/a.node", Convert.FromHexString(header));

        Pack("./app");
        Pack("./app/node_modules/a.node");

        Assert.Matches(isForMac ? @"Mach-O.*: node_modules/a\.node\..*\n.*a\.node is built for macOS" : "^$", _output.ToString());
    }

    [Theory]
    [InlineData("/no/python", "^Note: absolute links[^\n]*$")]
    [InlineData("../web", "is not executable")]
    [InlineData("../../web", "outside of the directory")]
    public void A_link_in_a_subdirectory_is_followed_as_on_a_machine(string target, string expected)
    {
        Write("app/web", "app/bin/other");
        File.CreateSymbolicLink($"{_root}/app/bin/run", target);
        var file = new UnitFile(UnitText.Read("[Service]\nExecStart=${FETCH_DIRECTORY}/bin/run\n[X-Fleet]\nFetch=./app\n"));
        using var paths = new PackedPaths(CreateContext());

        var refusal = Record.Exception(() => paths.PackToRun("a.service", file, _root, Cancel));

        Assert.Matches(expected, refusal?.Message ?? _output.ToString());
    }

    [Fact]
    public void A_path_that_no_machine_would_unpack_is_refused()
    {
        Write($"app/{string.Join('/', Enumerable.Repeat(new string('n', 204), 5))}");

        Assert.EndsWith("shorten it", Assert.Throws<FleetApiException>(() => Pack("./app")).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_device_is_refused_before_it_is_read() =>
        Assert.Throws<IOException>(() => Parcel.OfFile("./null", "/dev/null", CreateContext()));

    [Fact]
    public void An_archive_is_written_where_TMPDIR_says()
    {
        var context = CreateContext();
        context = context with { Environment = context.Environment.Add("TMPDIR", $"{_root}/missing") };

        var failure = Assert.Throws<IOException>(() => Parcel.OfWritten("./app", _ => { }, context));

        Assert.StartsWith($"cannot write the archive to {_root}/missing", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_shared_directory_keeps_its_mode_as_the_cache()
    {
        File.SetUnixFileMode(_root, Disk.Public | UnixFileMode.StickyBit);

        Disk.ForbidListing(_root);

        Assert.Equal(Disk.Public | UnixFileMode.StickyBit, File.GetUnixFileMode(_root));
    }

    [Fact]
    public async Task What_the_members_have_is_not_uploaded_again()
    {
        Write("web");

        await ShipAsync("./web");
        await ShipAsync("./web");

        Assert.Equal("Uploaded ./web (3 bytes)\n", _output.ToString());
    }

    [Fact]
    public async Task An_upload_that_is_lost_before_its_copies_fails_each_attempt()
    {
        Write("web");
        using var shipment = Create(new LosingFiles());
        shipment.Pack(UnitWith("./web"), _root, Cancel);

        await Assert.ThrowsAsync<FleetApiException>(() => shipment.UploadAsync(Cancel));
        var second = await Assert.ThrowsAsync<FleetApiException>(() => shipment.UploadAsync(Cancel));

        Assert.Contains("was lost before others had a copy", second.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_upload_for_one_unit_has_only_its_own_paths()
    {
        Write("other", "web");
        using var shipment = Create(files: null);
        shipment.Pack(UnitWith("./other"), _root, Cancel);
        var web = shipment.Pack(UnitWith("./web"), _root, Cancel);

        var refusal = await Assert.ThrowsAsync<FleetApiException>(() => shipment.UploadAsync(web, Cancel));

        Assert.Equal($"cannot ship ./web: {UploadRule.NeedsFleetd}", refusal.Message);
    }

    private static UnitFile UnitWith(string line) => new([new("X-Fleet", "Fetch", line)]);

    /// <summary>Each file has its name as its content.</summary>
    private void Write(params string[] names)
    {
        foreach (string path in names.Select(name => $"{_root}/{name}"))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, Path.GetFileName(path));
        }
    }

    private Shipment Create(IFilesApi? files) => new(new FakeFleetApi { Files = files }, CreateContext());

    private AppletContext CreateContext() => new()
    {
        Out = _output,
        Error = _output,
        In = TextReader.Null,
        InvokedAs = "fleetctl",
        ExecutablePath = "/nowhere/coreutil",
        Environment = [],
        Time = TimeProvider.System,
    };

    private string Pack(string line)
    {
        using var shipment = Create(files: null);
        return shipment.Pack(UnitWith(line), _root, Cancel).Options[0].Value;
    }

    /// <summary>Returns the $FETCH_DIRECTORY on the only member.</summary>
    private async Task<string> ShipAsync(string line)
    {
        var time = new SteppedTime();
        var own = new OwnFiles("n1", new($"{_root}/state", time), ulong.MaxValue, NoOthers, _ => Task.FromResult(new FileUses([], [])));
        var files = new ClusterFiles(own, NoOthers, time, Cancel);
        using var shipment = Create(files);
        var items = ApplicationSettings.Read("a.service", shipment.Pack(UnitWith(line), _root, Cancel)).Settings.Fetches;
        await shipment.UploadAsync(Cancel);
        var cache = new FetchCache($"{_root}/cache", 1 << 20, time) { CopyUpload = files.DownloadAsync };
        await cache.ProvideAsync(items, Cancel);
        return cache.DirectoryOf(items);

        static Task<IFileHolder[]> NoOthers(CancellationToken cancel) => Task.FromResult<IFileHolder[]>([]);
    }

    private sealed class LosingFiles : IFilesApi
    {
        public Task UploadAsync(string sum, Stream content, long length, CancellationToken cancel) => Task.CompletedTask;

        public Task<bool> ReplicateAsync(string sum, CancellationToken cancel) => Task.FromResult(false);
    }
}
