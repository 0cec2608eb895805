using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.CloudInit;

/// <summary>Runs the whole program on an image.</summary>
public sealed class CloudInitCommandTests : IDisposable
{
    private const string Script = "/var/lib/coreos-cloudinit/scripts/user-data";

    private readonly string _directory = Directory.CreateTempSubdirectory("cloudinit").FullName;
    private readonly Dictionary<string, string> _variables = new() { ["COREOS_PRIVATE_IPV4"] = "10.0.0.5" };

    private string Root => _directory + "/image";

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_cloud_config_gives_the_same_image_however_it_is_saved()
    {
        var random = new Random(34);
        string[] words = ["café", "a: b", "# x", "$private_ipv4", "\"", "€"];
        string[] lines = [.. Enumerable.Range(0, 8).Select(_ => string.Join(' ', random.GetItems(words, 3)))];
        string block = string.Concat(lines.Select(line => $"      {line}\n"));
        const string Rest = "  - {path: /b, content: \"x\ny\"}\nhostname: n1\n";
        string clean = "#cloud-config\nwrite_files:\n  - path: /a\n    content: |\n" + block + Rest;
        string content = string.Concat(lines.Select(line => line + "\n")).Replace("$private_ipv4", "10.0.0.5", StringComparison.Ordinal);

        foreach (var (name, bytes) in SavedText.VariantsOf(clean))
        {
            int code = (await ApplyAsync(random.Next(2) == 0 ? bytes : CloudConfigs.Pack(bytes))).Code;

            Assert.Equal((name, 0, content, "x y", "n1\n"), (name, code, Read("/a"), Read("/b"), Read("/etc/hostname")));
            Directory.Delete(Root, recursive: true);
        }
    }

    [Theory]
    [InlineData("hostname: db_01", "line 2: error: \"db_01\" is no host name")]
    [InlineData("hostname: a\n---\nwrite_files: [{path: /a}]", "line 4: error: a second document")]
    [InlineData("hostname: a\n---\n[", "error: While parsing")]
    [InlineData("\n\nwrite_files:\n\t- path: /a", "line 5: error: this line is indented with a tab")]
    [InlineData("hostname: {{ name }}", "line 2: error: \"hostname\" has a placeholder")]
    [InlineData("write_files: [{path: /a, owner: 'a:b:c'}]", "line 2: error: \"a:b:c\" is no owner")]
    [InlineData("write_files: [{path: /a}, {path: /a/b}]", "has /a as a file and as a directory")]
    [InlineData("write_files: [{path: /a/b/c}, {path: /a}]", "has /a as a file and as a directory")]
    [InlineData("write_files: [{path: /a/..}]", "names a directory")]
    [InlineData("write_files: [{path: /a, encoding: gz+b64, content: H4sIAAAAAAACA8tIzcnJ}]", "cut off or damaged")]
    [InlineData("users: [{name: '', homedir: home}]", "\"homedir\" must begin with /")]
    [InlineData("coreos: {etcd: {addr: $private_ipv4}}", "missing port")]
    public async Task Validation_finds_what_the_run_finds(string text, string finding)
    {
        byte[] bytes = Encoding.UTF8.GetBytes($"#cloud-config\n{text}\n");

        var validation = await ApplyAsync(bytes, "--validate");
        Assert.False(Directory.Exists(Root));
        var run = await ApplyAsync(bytes);

        Assert.Equal((1, 1), (validation.Code, run.Code));
        Assert.Contains(finding, validation.Error, StringComparison.Ordinal);
        Assert.Contains(finding, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(run.Error.Split('\n'), line => line.StartsWith("coreos-", StringComparison.Ordinal) && line[^4..] != "done");
    }

    [Theory]
    [InlineData("---\n#cloud-config\n", "remove all before \"#cloud-config\" in line 2")]
    [InlineData("#cloud-config\rhostname: a\r", "save the file with LF")]
    public async Task A_header_that_does_not_count_is_explained(string text, string hint) =>
        Assert.Contains(hint, (await ApplyAsync(Encoding.UTF8.GetBytes(text), "--validate")).Error, StringComparison.Ordinal);

    [Fact]
    public async Task Validation_accepts_addresses_and_an_empty_last_document()
    {
        byte[] text = [.. "#cloud-config\ncoreos: {etcd: {addr: '$public_ipv4:1', peer-addr: '[$public_ipv6]:2'}}\n---\n"u8];

        Assert.Equal((0, ""), await ApplyAsync(text, "--validate"));
    }

    [Fact]
    public async Task Packed_user_data_that_is_cut_off_changes_nothing()
    {
        string files = string.Concat(Enumerable.Range(0, 300).Select(number => $"- path: /{number}\n"));
        byte[] packed = CloudConfigs.Pack(Encoding.UTF8.GetBytes("#cloud-config\nwrite_files:\n" + files));

        var (code, error) = await ApplyAsync(packed[..(packed.Length / 2)]);

        Assert.Equal((1, false), (code, Directory.Exists(Root)));
        Assert.Contains("user-data: the gzip data is cut off", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_script_keeps_its_bytes_and_gets_its_addresses()
    {
        byte[] archive = [.. Enumerable.Range(0, 256).Select(value => (byte)value), .. "\r\n"u8];

        Assert.Equal(0, (await ApplyAsync([0xEF, 0xBB, 0xBF, .. "#!/bin/sh\necho $private_ipv4 # $public_ipv6\n"u8, .. archive])).Code);

        Assert.Equal([.. "#!/bin/sh\necho 10.0.0.5 # $public_ipv6\n"u8, .. archive], ReadBytes(Script));
    }

    [Fact]
    public async Task A_script_in_utf_16_is_converted_and_one_with_crlf_is_refused()
    {
        var (code, error) = await ApplyAsync([.. "#!/bin/sh\r\necho\r\n"u8]);
        Assert.Equal((1, false), (code, File.Exists(Root + Script)));
        Assert.StartsWith("line 1: error: this line ends with CRLF", error, StringComparison.Ordinal);

        Assert.Equal(0, (await ApplyAsync([0xFF, 0xFE, .. Encoding.Unicode.GetBytes("#!/bin/sh\r\necho é\r\n")])).Code);
        Assert.Equal("#!/bin/sh\necho é\n", Read(Script));
    }

    [Fact]
    public async Task A_content_in_latin_1_keeps_its_bytes()
    {
        var (code, error) = await ApplyAsync([.. "#cloud-config\nwrite_files:\n- {path: /a, content: 😀caf"u8, 0xE9, .. "€}\n"u8]);

        Assert.Equal(0, code);
        Assert.Equal([.. "😀caf"u8, 0xE9, .. "€"u8], ReadBytes("/a"));
        Assert.StartsWith("line 3: warning: this line is not UTF-8", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task All_known_addresses_go_to_etc_environment_however_it_is_saved()
    {
        Directory.CreateDirectory(Root + "/etc");
        foreach (var (name, bytes) in SavedText.VariantsOf("COREOS_PUBLIC_IPV4=\"192.0.2.5\" # eth1\nLANG=C\n"))
        {
            await File.WriteAllBytesAsync(Root + "/etc/environment", bytes, TestContext.Current.CancellationToken);

            int code = (await ApplyAsync([.. "#cloud-config\n# on hosts with IPv6 use $private_ipv6 here\n"u8])).Code;

            const string Expected = "# eth1\nCOREOS_PUBLIC_IPV4=192.0.2.5\nLANG=C\nCOREOS_PRIVATE_IPV4=10.0.0.5\n";
            Assert.Equal((name, 0, Expected), (name, code, Read("/etc/environment")));
        }
    }

    [Fact]
    public async Task A_text_that_writes_etc_environment_decides_alone_what_is_in_it()
    {
        var (code, _) = await ApplyAsync([.. """
            #cloud-config
            write_files: [{path: /etc//environment, content: COREOS_PRIVATE_IPV4=172.16.9.9}]
            coreos: {fleet: {public-ip: $private_ipv4}}
            """u8]);

        Assert.Equal((0, "COREOS_PRIVATE_IPV4=172.16.9.9"), (code, Read("/etc/environment")));
    }

    [Fact]
    public async Task All_unpacked_contents_share_one_limit()
    {
        string entry = $"- {{path: /a, encoding: gz+b64, content: {Convert.ToBase64String(CloudConfigs.Pack(new byte[1 << 20]))}}}\n";
        string entries = string.Concat(Enumerable.Repeat(entry, 299));

        var (code, error) = await ApplyAsync(Encoding.UTF8.GetBytes("#cloud-config\nwrite_files:\n" + entries));

        Assert.Equal((1, false), (code, File.Exists(Root + "/a")));
        Assert.StartsWith("line 258: error: the text and its unpacked contents together are larger", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_file_without_an_end_is_refused() => Assert.Equal(
        (1, "coreos-cloudinit: cannot read the user-data: /dev/zero is larger than the limit of 256 MiB\n"),
        await RunAsync("--validate", "--from-file", "/dev/zero"));

    [Fact]
    public async Task A_download_past_the_limit_is_refused_and_not_repeated()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var cancel = TestContext.Current.CancellationToken;
        var run = RunAsync("--validate", "--from-url", $"http://{listener.LocalEndpoint}/");
        using var connection = await listener.AcceptSocketAsync(cancel);

        await connection.SendAsync("HTTP/1.0 200 OK\r\n\r\n"u8.ToArray(), cancel);
        await connection.SendAsync(new byte[(256 << 20) + 1], cancel);

        var (code, error) = await run;
        Assert.Equal(1, code);
        Assert.EndsWith("is larger than the limit of 256 MiB\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("\uFEFF{\"hostname\": \"n1\"}", 0, "hostname n1: done")]
    [InlineData("{\"hostname\": \"n_1\"}", 1, "meta_data.json: \"n_1\" is no host name")]
    [InlineData("{\n\"hostname\": \"n", 1, "meta_data.json:2: this is no JSON")]
    [InlineData("[]", 1, "must be a JSON object")]
    public async Task The_metadata_of_a_config_drive_is_checked(string json, int code, string message)
    {
        string latest = Directory.CreateDirectory(_directory + "/openstack/latest").FullName;
        await File.WriteAllBytesAsync(latest + "/meta_data.json", Encoding.UTF8.GetBytes(json), TestContext.Current.CancellationToken);

        var run = await RunAsync("--from-configdrive", _directory);

        Assert.Equal((code, code), (run.Code, (await RunAsync("--validate", "--from-configdrive", _directory)).Code));
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("#!/bin/sh\necho hi")]
    [InlineData("#cloud-config\nhostname: n12")]
    public async Task Cut_UTF16_is_refused(string text)
    {
        var (code, error) = await ApplyAsync(Encoding.Unicode.GetBytes($"\uFEFF{text}")[..^1]);

        Assert.Equal((1, false, false), (code, File.Exists(Root + Script), File.Exists(Root + "/etc/hostname")));
        Assert.StartsWith("line 2: error: this line is not UTF-8 or is cut off", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task UTF16_without_a_mark_is_refused_by_its_name()
    {
        var (code, error) = await ApplyAsync(Encoding.Unicode.GetBytes("#cloud-config\nhostname: n12\n"));

        Assert.Equal(1, code);
        Assert.StartsWith("line 1: error: this is UTF-16 without a byte order mark", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Many_warnings_are_counted_and_hide_no_error()
    {
        string keys = string.Concat(Enumerable.Range(0, 300).Select(number => $"k{number}: !a\n"));

        var (_, error) = await ApplyAsync(Encoding.UTF8.GetBytes($"#cloud-config\n{keys}hostname: a_b\n"), "--validate");

        Assert.Equal(102, error.Count(letter => letter == '\n'));
        Assert.Contains("line 302: error:", error, StringComparison.Ordinal);
        Assert.EndsWith("\nand 251 more\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("write_files:\n- path: /a\n  content: !a.sh", "line 4: warning: YAML takes a word that begins with !")]
    [InlineData("coreos:\n units:\n - name: a.service\n   content: >\n    [Unit]\n    After=b", "line 5: warning: a section and its")]
    [InlineData("write_files:\n- path: /a\n  permissions: 420", "line 4: warning: permissions are octal, and 420 is")]
    [InlineData("write_files:\n- path: /a\n  permissions: 484", "write \"0744\"")]
    [InlineData("hostname: a\n...\nusers: []", "remove the line \"...\" above")]
    [InlineData("# é\nwrite_files:\n- path: /a\n  content: |\n    # é", "line 6: warning: this line is not UTF-8")]
    public async Task Text_that_does_not_arrive_as_written_is_named(string text, string finding)
    {
        var (code, error) = await ApplyAsync(Encoding.Latin1.GetBytes($"#cloud-config\n{text}\n"), "--validate");

        Assert.Equal(1, code);
        Assert.Contains(finding, error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("write_files:\n- path: /a\n  content:\n    a\n    b", "line 4: warning: without |")]
    [InlineData("write_files:\n- path: /a\n  content:\n    #!/bin/sh\n    a", "line 4: warning: without |")]
    [InlineData("write_files:\n- path: /a\n- path: //a", "line 4: warning: //a is in line 3 too")]
    [InlineData("coreos: {units: [{name: app.env, content: A=1}]}", "warning: systemd reads no file")]
    [InlineData("coreos: {etcd2: {cert_file: /a}}", "warning: etcd will not start with these settings alone")]
    public async Task A_text_that_may_be_meant_passes_the_validation_with_a_warning(string text, string warning)
    {
        var (code, error) = await ApplyAsync(Encoding.UTF8.GetBytes($"#cloud-config\n{text}\n"), "--validate");

        Assert.Contains(warning, error, StringComparison.Ordinal);
        Assert.Equal(0, code);
    }

    [Fact]
    public async Task A_large_cloud_config_is_applied()
    {
        const int Length = 13 << 20;
        string text = $"#cloud-config\nwrite_files:\n- path: /a\n  content: |-\n    {new string('x', Length)}\n";

        var (code, _) = await ApplyAsync(Encoding.UTF8.GetBytes(text));

        Assert.Equal((0, Length), (code, ReadBytes("/a").Length));
    }

    [Theory]
    [InlineData("# é\nhostname: a # é")]
    [InlineData("write_files:\n- content: a long\n    text\n  path: /a\n  permissions: '0420'")]
    [InlineData("write_files:\n- content:\n    one line\n  path: /a\n  permissions: 644")]
    [InlineData("write_files:\n- path: /a\n  encoding: b64\n  content:\n    YWJj\n    YWJj")]
    [InlineData("write_files:\n- {path: /a, content: !!str 1}\n- {path: /b, content: ! '1'}\n- {path: /c, content: '!a'}")]
    [InlineData("coreos:\n units:\n - name: a.service\n   content: >\n    [Unit]\n\n    After=b")]
    [InlineData("coreos: {etcd: {verbose: true, very_verbose: true, very-very-verbose: true, trace: '*', graphite_host: a}}")]
    [InlineData("coreos: {etcd: {http_read_timeout: 1.5, http_write_timeout: 2}}")]
    public async Task A_correct_text_passes_the_validation(string text) =>
        Assert.Equal((0, ""), await ApplyAsync(Encoding.Latin1.GetBytes($"#cloud-config\n{text}\n"), "--validate"));

    [Theory]
    [InlineData("# cloud-config\n")]
    [InlineData("#cloud-config # x\n")]
    public async Task A_header_that_is_almost_right_gets_a_hint(string text) =>
        Assert.Contains("write exactly that", (await ApplyAsync(Encoding.UTF8.GetBytes(text))).Error, StringComparison.Ordinal);

    private byte[] ReadBytes(string path) => File.ReadAllBytes(Root + path);

    private string Read(string path) => Encoding.UTF8.GetString(ReadBytes(path));

    private async Task<(int Code, string Error)> ApplyAsync(byte[] userData, params string[] flags)
    {
        await File.WriteAllBytesAsync(_directory + "/user-data", userData, TestContext.Current.CancellationToken);
        return await RunAsync(["--from-file", _directory + "/user-data", .. flags]);
    }

    private async Task<(int Code, string Error)> RunAsync(params string[] flags)
    {
        using var error = new StringWriter { NewLine = "\n" };
        var context = new AppletContext
        {
            Out = TextWriter.Null,
            Error = error,
            In = TextReader.Null,
            InvokedAs = "coreos-cloudinit",
            ExecutablePath = "/opt/bin/coreutil",
            Environment = _variables.ToImmutableDictionary(),
        };
        string[] arguments = ["coreos-cloudinit", "--root", Root, .. flags];
        return (await Multicall.RunAsync(AppletTable.All, context, arguments, TestContext.Current.CancellationToken), error.ToString());
    }
}
