using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcdctl;

/// <summary>From the command line to the request, and from the response to the printed text.</summary>
public sealed class EtcdctlRequestTests
{
    private const string Leaf = """{"action":"set","node":{"key":"/a","value":"v","modifiedIndex":5,"createdIndex":5},"prevNode":{"key":"/a","value":"w","modifiedIndex":4,"createdIndex":4}}""";
    private const string Tree = """{"action":"get","node":{"key":"/","dir":true,"nodes":[{"key":"/d","dir":true,"nodes":[{"key":"/d/k","value":"1"},{"key":"/d/s","dir":true}]},{"key":"/e","dir":true}]}}""";
    private const string Removed = """{"action":"delete","node":{"key":"/a","modifiedIndex":6,"createdIndex":4},"prevNode":{"key":"/a","value":"w","modifiedIndex":4,"createdIndex":4}}""";
    private const string RemovedDirectory = """{"action":"delete","node":{"key":"/a","dir":true,"modifiedIndex":6,"createdIndex":4}}""";
    private readonly ConcurrentQueue<string> _asked = new();

    [Theory]
    [InlineData("get /a", Leaf, "GET /v2/keys/a?quorum=false&recursive=false&sorted=false ", "v\n")]
    [InlineData("get --sort --quorum a", Leaf, "GET /v2/keys/a?quorum=true&recursive=false&sorted=true ", "v\n")]
    [InlineData("get -q /a", Leaf, "GET /v2/keys/a?quorum=true&recursive=false&sorted=false ", "v\n")]
    [InlineData("ls -r -q /a", Leaf, "GET /v2/keys/a?quorum=true&recursive=true&sorted=false ", "/a\n")]
    [InlineData("rm /a -r", RemovedDirectory, "DELETE /v2/keys/a?recursive=true ", "")]
    [InlineData("ls", Tree, "GET /v2/keys/?quorum=false&recursive=false&sorted=false ", "/d\n/d/k\n/d/s\n/e\n")]
    [InlineData("ls -p --recursive --sort /", Tree, "GET /v2/keys/?quorum=false&recursive=true&sorted=true ", "/d/\n/d/k\n/d/s/\n/e/\n")]
    [InlineData("ls /a", Leaf, "GET /v2/keys/a?quorum=false&recursive=false&sorted=false ", "/a\n")]
    [InlineData("set /a v", Leaf, "PUT /v2/keys/a value=v", "v\n")]
    [InlineData("set --ttl 60 --swap-with-value w --swap-with-index 4 /a v", Leaf, "PUT /v2/keys/a?prevIndex=4&prevValue=w ttl=60&value=v", "v\n")]
    [InlineData("mk /a v", Leaf, "PUT /v2/keys/a?prevExist=false value=v", "v\n")]
    [InlineData("mk --in-order --ttl 5 /a v", Leaf, "POST /v2/keys/a ttl=5&value=v", "v\n")]
    [InlineData("update --ttl 5 /a v", Leaf, "PUT /v2/keys/a?prevExist=true ttl=5&value=v", "v\n")]
    [InlineData("mkdir /a", Leaf, "PUT /v2/keys/a?dir=true&prevExist=false ", "")]
    [InlineData("setdir --ttl 5 /a", Leaf, "PUT /v2/keys/a?dir=true ttl=5", "")]
    [InlineData("updatedir --ttl 5 /a", Leaf, "PUT /v2/keys/a?dir=true&prevExist=true ttl=5", "")]
    [InlineData("rm /a", Removed, "DELETE /v2/keys/a ", "PrevNode.Value: w\n")]
    [InlineData("rm --recursive --with-value w --with-index 4 /a", Removed, "DELETE /v2/keys/a?prevIndex=4&prevValue=w&recursive=true ", "PrevNode.Value: w\n")]
    [InlineData("rmdir /a", Removed, "DELETE /v2/keys/a?dir=true ", "PrevNode.Value: w\n")]
    [InlineData("rm --recursive /a", RemovedDirectory, "DELETE /v2/keys/a?recursive=true ", "")]
    [InlineData("-o json --strict rm --recursive /a", RemovedDirectory, "DELETE /v2/keys/a?recursive=true ", "{\"action\":\"delete\",\"node\":{\"key\":\"/a\",\"dir\":true,\"value\":\"\",\"nodes\":null,\"createdIndex\":4,\"modifiedIndex\":6},\"prevNode\":null}\n")]
    public async Task A_command_sends_one_request(string arguments, string answer, string request, string output)
    {
        Assert.Equal((0, output, ""), await RunAsync(arguments, "", _ => answer));
        Assert.Equal([request], _asked);
    }

    [Theory]
    [InlineData("member add two http://n:1", "POST /v2/members {\"peerURLs\":[\"http://n:1\"]}", "Added member named two with ID c to cluster\n\nETCD_NAME=\"two\"\nETCD_INITIAL_CLUSTER=\"one=http://p:1,b=http://p:2\"\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n")]
    [InlineData("member remove b", "DELETE /v2/members/b ", "Removed member b from cluster\n")]
    [InlineData("member move-leader b", "PUT /v2/members/leader/b ", "Member b leads the cluster\n")]
    [InlineData("member update b http://n:1,http://n:2", "PUT /v2/members/b {\"peerURLs\":[\"http://n:1\",\"http://n:2\"]}", "Updated member with ID b in cluster\n")]
    [InlineData("member list", "", "a: name=one peerURLs=http://p:1 clientURLs=http://c:1 isLeader=false\nb: name=b peerURLs=http://p:2 clientURLs=http://c:2 isLeader=true\n")]
    [InlineData("user add new:secret", "PUT /v2/auth/users/new {\"user\":\"new\",\"password\":\"secret\",\"roles\":null}", "User new created\n")]
    [InlineData("user passwd u", "PUT /v2/auth/users/u {\"user\":\"u\",\"password\":\"typed\",\"roles\":null}", "New password: \nPassword updated\n")]
    [InlineData("user remove u", "DELETE /v2/auth/users/u ", "User u removed\n")]
    [InlineData("user grant --roles a,b u", "PUT /v2/auth/users/u {\"user\":\"u\",\"roles\":null,\"grant\":[\"a\",\"b\"]}", "User u updated\n")]
    [InlineData("user revoke --roles a u", "PUT /v2/auth/users/u {\"user\":\"u\",\"roles\":null,\"revoke\":[\"a\"]}", "User u updated\n")]
    [InlineData("user get u", "", "User: u\nRoles:  r s\n")]
    [InlineData("user list", "", "u\nv\n")]
    [InlineData("role add new", "PUT /v2/auth/roles/new {\"role\":\"new\",\"permissions\":{\"kv\":{\"read\":null,\"write\":null}}}", "Role new created\n")]
    [InlineData("role remove r", "DELETE /v2/auth/roles/r ", "Role r removed\n")]
    [InlineData("role grant --path /a --read r", "PUT /v2/auth/roles/r {\"role\":\"r\",\"permissions\":{\"kv\":{\"read\":null,\"write\":null}},\"grant\":{\"kv\":{\"read\":[\"/a\"],\"write\":null}}}", "Role r updated\n")]
    [InlineData("role revoke --path /a --write r", "PUT /v2/auth/roles/r {\"role\":\"r\",\"permissions\":{\"kv\":{\"read\":null,\"write\":null}},\"revoke\":{\"kv\":{\"read\":null,\"write\":[\"/a\"]}}}", "Role r updated\n")]
    [InlineData("role get r", "", "Role: r\nKV Read:\n\t/a\nKV Write:\n\t/b\n")]
    [InlineData("role list", "", "r\ns\n")]
    [InlineData("auth enable", "PUT /v2/auth/enable ", "Authentication Enabled\n")]
    [InlineData("auth disable", "DELETE /v2/auth/enable ", "Authentication Disabled\n")]
    public async Task A_command_changes_only_what_it_names(string arguments, string change, string output)
    {
        Assert.Equal((0, output, ""), await RunAsync(arguments, "typed\n", AnswerAdministration));
        Assert.Equal(change.Length > 0 ? [change] : [], _asked.Where(request => !request.StartsWith("GET ", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("member list", "{\"members\":[{\"id\":\"a\",\"name\":\"one\",\"peerURLs\":[\"http://p:1\"],\"clientURLs\":[\"http://c:1\"],\"isLeader\":false},{\"id\":\"b\",\"name\":\"b\",\"peerURLs\":[\"http://p:2\"],\"clientURLs\":[\"http://c:2\"],\"isLeader\":true}]}")]
    [InlineData("member remove b", "{\"action\":\"remove\",\"id\":\"b\"}")]
    [InlineData("member update b http://n:1", "{\"action\":\"update\",\"id\":\"b\"}")]
    [InlineData("user get u", "{\"user\":\"u\",\"roles\":[\"r\",\"s\"]}")]
    [InlineData("user list", "{\"users\":[\"u\",\"v\"]}")]
    [InlineData("user revoke --roles r u", "{\"action\":\"revoke\",\"user\":\"u\"}")]
    [InlineData("role get r", "{\"role\":\"r\",\"permissions\":{\"kv\":{\"read\":[\"/a\"],\"write\":[\"/b\"]}}}")]
    [InlineData("role list", "{\"roles\":[\"r\",\"s\"]}")]
    [InlineData("auth enable", "{\"enabled\":true}")]
    [InlineData("auth disable", "{\"enabled\":false}")]
    public async Task An_answer_may_be_one_object(string arguments, string json) => Assert.Equal((0, json + "\n", ""), await RunAsync("-o json " + arguments, "", AnswerAdministration));

    [Theory]
    [InlineData("member remove one", "Found a member named one; if this is correct, please use its ID, eg:\n\tetcdctl member remove a\n")]
    [InlineData("member remove x", "Couldn't find a member in the cluster with an ID of x.\n")]
    [InlineData("member update b nonsense", "URL scheme must be http or https: nonsense\n")]
    [InlineData("user grant --roles a none", "auth: User none does not exist.\n")]
    [InlineData("user passwd none", "auth: User none does not exist.\n")]
    [InlineData("role add r", "Role r already exists\n")]
    public async Task A_command_for_a_missing_object_changes_nothing(string arguments, string complaint)
    {
        var (exitCode, _, error) = await RunAsync(arguments, "typed\n", AnswerAdministration);

        Assert.Equal(1, exitCode);
        Assert.StartsWith(complaint, error, StringComparison.Ordinal);
        Assert.All(_asked, request => Assert.StartsWith("GET ", request, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("true", "true", "", 0, "cluster is healthy\n")]
    [InlineData("true", "false", "", 0, "cluster is healthy\n")]
    [InlineData("true", "false", "--strict ", 5, "cluster is unhealthy: 1 of 2 members are healthy\n")]
    [InlineData("false", "false", "", 5, "cluster is unhealthy\n")]
    public async Task Cluster_health_asks_each_member(string first, string second, string option, int exitCode, string verdict)
    {
        var result = await RunAsync($"{option}cluster-health", "", context => context.Request.Path.Value switch
        {
            "/v2/members" => $$"""{"members":[{"id":"a","name":"one","peerURLs":[],"clientURLs":["http://{{context.Request.Host}}/1"]},{"id":"b","name":"two","peerURLs":[],"clientURLs":["http://{{context.Request.Host}}/2"]}]}""",
            "/1/health" => $"{{\"health\":\"{first}\"}}",
            _ => $"{{\"health\":{second}}}",
        });

        Assert.Equal((exitCode, ""), (result.ExitCode, result.Error));
        Assert.EndsWith(verdict, result.Output, StringComparison.Ordinal);
        Assert.Contains($"member b is {(second == "true" ? "healthy: got healthy" : "unhealthy: got unhealthy")} result from ", result.Output, StringComparison.Ordinal);
    }

    // Members publish their client URLs only after the first election.
    [Fact]
    public async Task A_cluster_without_published_endpoints_is_named_as_the_cause()
    {
        var (exitCode, _, error) = await RunAsync("member list", "", _ => """{"members":[{"id":"a","clientURLs":[]}]}""", isSynced: true);

        Assert.Equal(4, exitCode);
        Assert.StartsWith("etcd cluster has no published client endpoints.\nTry '--no-sync'", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_with_no_time_left_ends_at_once()
    {
        Assert.Equal((4, "", "Error:  context deadline exceeded\n"), await RunAsync("--total-timeout 0s get /a", "", _ => Leaf));
        Assert.Empty(_asked);
    }

    private static string AnswerAdministration(HttpContext context)
    {
        const string First = """{"id":"a","name":"one","peerURLs":["http://p:1"],"clientURLs":["http://c:1"]}""";
        const string Leader = """{"id":"b","name":"b","peerURLs":["http://p:2"],"clientURLs":["http://c:2"]}""";
        string path = context.Request.Path.Value!;
        bool isMissing = path.EndsWith("/none", StringComparison.Ordinal) || (path.EndsWith("/new", StringComparison.Ordinal) && context.Request.Method == "GET");
        context.Response.StatusCode = isMissing ? 404 : 200;
        return (context.Request.Method, path) switch
        {
            _ when isMissing => $"{{\"message\":\"auth: {(path.Contains("users", StringComparison.Ordinal) ? "User" : "Role")} {path.Split('/')[^1]} does not exist.\"}}",
            ("POST", _) => """{"id":"c","name":"","peerURLs":["http://n:1"],"clientURLs":[]}""",
            (_, "/v2/members") => $"{{\"members\":[{First},{Leader}]}}",
            (_, "/v2/members/leader") => Leader,
            (_, "/v2/auth/users") => """{"users":[{"user":"u","roles":[]},{"user":"v","roles":[]}]}""",
            (_, "/v2/auth/users/u") => """{"user":"u","roles":[{"role":"r"},{"role":"s"}]}""",
            (_, "/v2/auth/roles") => """{"roles":[{"role":"r"},{"role":"s"}]}""",
            (_, "/v2/auth/roles/r") => """{"role":"r","permissions":{"kv":{"read":["/a"],"write":["/b"]}}}""",
            _ => "{}",
        };
    }

    [Theory]
    [InlineData("set /a", "from stdin", 0, "v\n", "")]
    [InlineData("set /a", "", 1, "", "Error:  value required\n")]
    [InlineData("set", "", 1, "", "Error:  key required\n")]
    public async Task A_missing_value_is_read_from_the_input(string arguments, string input, int exitCode, string output, string error)
    {
        Assert.Equal((exitCode, output, error), await RunAsync(arguments, input, _ => Leaf));
        Assert.Equal(exitCode == 0 ? ["PUT /v2/keys/a value=from+stdin"] : [], _asked);
    }

    [Theory]
    [InlineData("-u root:secret", "root:secret", "v\n")]
    [InlineData("-u root", "root:typed", "Password: \nv\n")]
    [InlineData("", "", "v\n")]
    public async Task A_user_sends_its_name_and_password(string option, string credentials, string output)
    {
        string authorization = "";

        var result = await RunAsync($"{option} get /a".TrimStart(), "typed\n", context =>
        {
            authorization = context.Request.Headers.Authorization.ToString();
            return Leaf;
        });

        Assert.Equal((0, output, ""), result);
        Assert.Equal(credentials.Length == 0 ? "" : "Basic " + Convert.ToBase64String(Encoding.UTF8.GetBytes(credentials)), authorization);
    }

    [Theory]
    [InlineData("ETCDCTL_PASSWORD=secret")]
    [InlineData("ETCDCTL_PASSWORD_FILE=FILE")]
    public async Task A_script_can_pass_its_password_in_a_variable(string variable)
    {
        string file = Path.GetTempFileName();
        await File.WriteAllTextAsync(file, "secret\n");
        string authorization = "";

        var result = await RunAsync(
            "-u root set /a",
            "the value",
            context =>
            {
                authorization = context.Request.Headers.Authorization.ToString();
                return Leaf;
            },
            variables: variable.Replace("FILE=FILE", $"FILE={file}", StringComparison.Ordinal));

        File.Delete(file);
        Assert.Equal((0, "v\n", ""), result);
        Assert.Equal("Basic " + Convert.ToBase64String("root:secret"u8), authorization);
        Assert.Equal(["PUT /v2/keys/a value=the+value"], _asked);
    }

    [Fact]
    public async Task A_new_password_has_its_own_variable()
    {
        Assert.Equal((0, "Password updated\n", ""), await RunAsync("-u root:x user passwd u", "", AnswerAdministration, variables: "ETCDCTL_PASSWORD=old ETCDCTL_NEW_PASSWORD=new"));
        Assert.Contains("PUT /v2/auth/users/u {\"user\":\"u\",\"password\":\"new\",\"roles\":null}", _asked);

        Assert.Equal((1, "", "ETCDCTL_NEW_PASSWORD_FILE: Could not find file '/none'.\n"), await RunAsync("user passwd u", "", AnswerAdministration, variables: "ETCDCTL_NEW_PASSWORD_FILE=/none"));
    }

    [Fact]
    public async Task A_password_is_not_printed()
    {
        var (_, output, error) = await RunAsync("--debug user add new:secret", "", AnswerAdministration);

        Assert.DoesNotContain("secret", output + error, StringComparison.Ordinal);
        Assert.Contains("\\\"password\\\":\\\"***\\\"", error, StringComparison.Ordinal);
    }

    // A pipe may be slow, and a user may type slowly. Upstream etcdctl's time limit begins with the request.
    [Theory]
    [InlineData("set /a", "v\n")]
    [InlineData("-u root get /a", "Password: \nv\n")]
    public async Task The_time_limit_does_not_count_the_wait_for_input(string arguments, string output)
    {
        var time = new SteppedTime();
        using var slow = new SlowInput("typed\n"u8.ToArray(), () => time.Advance(TimeSpan.FromMinutes(5)));

        Assert.Equal((0, output, ""), await RunAsync(arguments, "", _ => Leaf, time: time, bytes: slow));
    }

    [Fact]
    public async Task Input_is_sent_byte_for_byte()
    {
        using var bytes = new MemoryStream([0xef, 0xbb, 0xbf, 0xff, 0xfe, 0, 0x80, (byte)'a', (byte)'\n']);

        Assert.Equal((0, "v\n", ""), await RunAsync("set /a", "", _ => Leaf, bytes: bytes));
        Assert.Equal(["PUT /v2/keys/a value=%EF%BB%BF%FF%FE%00%80a%0A"], _asked);
    }

    [Fact]
    public async Task A_signal_at_the_prompt_ends_the_command()
    {
        using var nobodyTypes = new System.IO.Pipes.AnonymousPipeServerStream(System.IO.Pipes.PipeDirection.In);
        using var output = new StringWriter { NewLine = "\n" };
        using var interrupted = new CancellationTokenSource();
        var context = new AppletContext
        {
            Out = output,
            Error = output,
            In = TextReader.Null,
            OpenBytes = () => (nobodyTypes, Stream.Null),
            InvokedAs = "etcdctl",
            ExecutablePath = "",
            Environment = ImmutableDictionary<string, string>.Empty,
        };

        var asking = Multicall.RunAsync(AppletTable.All, context, ["etcdctl", "-u", "root", "get", "/a"], interrupted.Token);
        await Eventually.IsTrueAsync(() => output.ToString() == "Password: ", "no password prompt appears");
        await interrupted.CancelAsync();

        Assert.Equal(255, await asking.Soon());
    }

    [Theory]
    [InlineData("member list", "[]")]
    [InlineData("user list", "1")]
    [InlineData("role list", "\"page\"")]
    public async Task A_server_other_than_etcd_is_named(string arguments, string answer)
    {
        var (exitCode, _, error) = await RunAsync(arguments, "", _ => answer);

        Assert.NotEqual(0, exitCode);
        Assert.Matches("http://127.0.0.1:[0-9]+/? answered /v2/[a-z/]+ with something else than an etcd does", error);
    }

    // A key that should have expired by now stays for five more minutes.
    [Theory]
    [InlineData(2, 2)]
    [InlineData(0, 1)]
    public async Task A_store_of_etcd_0_4_is_imported_with_the_rest_of_its_TTLs(int asked, int clients)
    {
        string file = Path.GetTempFileName();
        File.WriteAllText(file, """
            {"Root":{"Path":"/","Children":{
              "a":{"Path":"/a","Value":"1","ExpireTime":"0001-01-01T00:00:00Z"},
              "b":{"Path":"/b","Value":"2","ExpireTime":"2015-01-01T00:00:00Z"},
              "_hidden":{"Path":"/_hidden","Children":{"c":{"Path":"/_hidden/c","Value":"3"}}}}}}
            """);

        var result = await RunAsync($"import --snap {file} --hidden /_hidden --c {asked}", "", _ => Leaf);

        File.Delete(file);
        Assert.Equal((0, $"starting to import snapshot {file} with {clients} clients\nfinished importing 3 keys\n", ""), result);
        Assert.Equal(
            ["PUT /v2/import ", "PUT /v2/keys/_hidden/c value=3", "PUT /v2/keys/a value=1", "PUT /v2/keys/b ttl=300&value=2"],
            _asked.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_second_dump_and_an_endless_value_are_refused()
    {
        await using var endless = File.OpenRead("/dev/zero");

        var load = await RunAsync("load a.json b.json", "", _ => Leaf);
        var set = await RunAsync("set /a", "", _ => Leaf, bytes: endless);

        Assert.Equal((1, "", "etcdctl: load takes one dump: join several with 'cat FILE... | etcdctl load'\n"), load);
        Assert.Equal((1, "", "etcdctl: the value is larger than the limit of 256 MiB\n"), set);
    }

    [Fact]
    public async Task A_dump_is_loaded_from_a_file()
    {
        string file = Path.GetTempFileName();
        var dumped = await RunAsync("dump", "", _ => Tree);
        const string Whole = """
            {"dump":2,"authentication":false}
            {"key":"/d/k","value":"1"}
            {"key":"/d/s","dir":true}
            {"key":"/e","dir":true}
            {"end":true,"records":3}

            """;
        Assert.Equal((0, Whole, ""), dumped);
        File.WriteAllText(file, dumped.Output);
        _asked.Clear();

        Assert.Equal((0, "{\"loaded\":3}\n", ""), await RunAsync($"-o json load {file}", "", _ => Leaf));

        File.Delete(file);
        Assert.Equal(["PUT /v2/import ", "PUT /v2/keys/d/k value=1", "PUT /v2/keys/d/s?dir=true ", "PUT /v2/keys/e?dir=true "], _asked);
    }

    // A key has a time limit of one second, and a tree of one minute. The server holds the trees back until a later request for a key has timed out.
    [Fact]
    public async Task Whole_trees_may_take_longer_than_a_key()
    {
        var isKeyGivenUp = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var areTreesAsked = new CountdownEvent(2);
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            if (context.Request.Path == "/v2/members")
            {
                await context.Response.WriteAsync($$"""{"members":[{"id":"1","name":"m","peerURLs":[],"clientURLs":["http://{{context.Request.Host}}"]}]}""");
                return;
            }

            if (context.Request.Path == "/v2/auth/enable")
            {
                await context.Response.WriteAsync("""{"enabled":false}""");
                return;
            }

            if (context.Request.Path.Value is "/v3/cluster/member/list" or "/v2/import")
            {
                context.Response.StatusCode = StatusCodes.Status404NotFound;
                return;
            }

            if (context.Request.Path == "/v2/keys/key")
            {
                context.RequestAborted.Register(() => isKeyGivenUp.TrySetResult());
            }
            else
            {
                areTreesAsked.Signal();
            }

            await isKeyGivenUp.Task;
            await context.Response.WriteAsync(Leaf);
        });
        string[] program = ["etcdctl", "--total-timeout", "1m", "--endpoints", server.Url.ToString()];
        const string Whole = """
            {"dump":2,"authentication":false}
            {"key":"/a","value":"v"}
            {"end":true,"records":1}

            """;

        var dump = InvokeAsync([.. program, "dump"], "");
        var load = InvokeAsync([.. program, "--no-sync", "load"], Whole);
        await Eventually.IsTrueAsync(() => areTreesAsked.IsSet, "the trees are not requested");
        var get = InvokeAsync([.. program, "--no-sync", "get", "/key"], "");

        Assert.Contains("exceeded header timeout", (await get.Soon()).Error, StringComparison.Ordinal);
        Assert.Equal((0, Whole, ""), await dump.Soon());
        Assert.Equal((0, "", ""), await load.Soon());
    }

    [Theory]
    [InlineData("dump")]
    [InlineData("load")]
    public async Task An_explicit_time_limit_also_applies_to_trees(string command)
    {
        await using var server = await LoopbackServer.StartAsync(context => Task.Delay(Timeout.Infinite, context.RequestAborted));

        var (exitCode, _, error) = await InvokeAsync(
            ["etcdctl", "--timeout", "10ms", "--no-sync", "--endpoints", server.Url.ToString(), command], """{"key":"/a","value":"v"}""").Soon();

        Assert.Equal(4, exitCode);
        Assert.Contains("exceeded header timeout", error, StringComparison.Ordinal);
    }

    // --total-timeout is five seconds. The exit code shows whether the command failed at the cluster or at the key.
    [Theory]
    [InlineData("", 2)]
    [InlineData("--no-sync", 4)]
    public async Task A_command_ends_at_its_total_time_limit(string option, int exitCode)
    {
        var time = new SteppedTime();
        var isAsked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            isAsked.TrySetResult();
            await Task.Delay(Timeout.Infinite, context.RequestAborted);
        });

        var get = InvokeAsync(["etcdctl", "--timeout", "1h", "--endpoints", server.Url.ToString(), .. option.Split(' ', StringSplitOptions.RemoveEmptyEntries), "get", "/a"], "", time);
        await isAsked.Task.Soon();
        time.Advance(TimeSpan.FromSeconds(5));

        Assert.Equal((exitCode, "", "Error:  context deadline exceeded\n"), await get.Soon());
    }

    [Fact]
    public async Task A_watch_has_no_total_time_limit()
    {
        var time = new SteppedTime();
        var isAsked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var hasHappened = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            isAsked.TrySetResult();
            await hasHappened.Task.WaitAsync(context.RequestAborted);
            await context.Response.WriteAsync(Leaf);
        });

        var watch = InvokeAsync(["etcdctl", "--no-sync", "--endpoints", server.Url.ToString(), "watch", "/a"], "", time);
        await isAsked.Task.Soon();
        time.Advance(TimeSpan.FromDays(1));
        hasHappened.SetResult();

        Assert.Equal((0, "v\n", ""), await watch.Soon());
    }

    // A flag overrides its variable.
    [Theory]
    [InlineData("", "ETCDCTL_CA_FILE=/none/ca", "open /none/ca: no such file or directory\n")]
    [InlineData("", "ETCDCTL_CERT_FILE=/none/cert ETCDCTL_KEY_FILE=/none/key", "open /none/cert: no such file or directory\n")]
    [InlineData("", "ETCDCTL_CERT_FILE=c", "KeyFile and CertFile must both be present[key: , cert: c]\n")]
    [InlineData("", "ETCDCTL_KEY_FILE=k", "KeyFile and CertFile must both be present[key: k, cert: ]\n")]
    [InlineData("--cert-file f", "ETCDCTL_CERT_FILE=c", "KeyFile and CertFile must both be present[key: , cert: f]\n")]
    [InlineData("--key-file f", "ETCDCTL_KEY_FILE=k", "KeyFile and CertFile must both be present[key: f, cert: ]\n")]
    [InlineData("--ca-file /none/f", "ETCDCTL_CA_FILE=/none/ca", "open /none/f: no such file or directory\n")]
    [InlineData("--cert-file /proc/version --key-file /proc/version", "", "tls: failed to find any PEM data in certificate input\n")]
    [InlineData("-D no..domain", "", "_etcd-client-ssl._tcp.no..domain is no domain name\n")]
    [InlineData("", "ETCDCTL_DISCOVERY_SRV=no..domain", "_etcd-client-ssl._tcp.no..domain is no domain name\n")]
    public async Task Flags_or_variables_name_the_files_and_the_domain_of_a_connection(string flags, string variables, string complaint) => Assert.Equal(
        (1, "", complaint), await InvokeAsync(["etcdctl", "--no-sync", .. flags.Split(' ', StringSplitOptions.RemoveEmptyEntries), "get", "/a"], "", variables: variables));

    // etcd 0.4 has a list of machines instead of a list of members.
    [Fact]
    public async Task An_older_cluster_publishes_its_endpoints_in_another_way()
    {
        var result = await RunAsync(
            "get /a",
            "",
            context =>
            {
                context.Response.StatusCode = context.Request.Path == "/v2/members" ? 404 : 200;
                return context.Request.Path == "/v2/machines" ? $"http://{context.Request.Host}/published" : Leaf;
            },
            isSynced: true);

        Assert.Equal((0, "v\n", ""), result);
        string[] sync = ["GET /v2/members ", "GET /v2/machines ", "GET /published/version "];
        Assert.Equal([.. sync, "GET /published/v2/keys/a?quorum=false&recursive=false&sorted=false "], _asked);
    }

    [Fact]
    public async Task A_member_is_healthy_if_any_of_its_addresses_reports_it()
    {
        var (exitCode, output, _) = await RunAsync("cluster-health", "", context => context.Request.Path == "/v2/members"
            ? $$"""{"members":[{"id":"a","name":"one","peerURLs":[],"clientURLs":["http://{{context.Request.Host}}/none","http://{{context.Request.Host}}/1"]}]}"""
            : context.Request.Path == "/1/health" ? """{"health":"true","alarm":"full"}""" : "nonsense");

        Assert.Equal(0, exitCode);
        Assert.Matches("^failed to check the health of member a on http://[^/]+/none: not the answer of an etcd\nalarm of member a: full\nmember a is healthy: got healthy result from http://[^/]+/1\ncluster is healthy\n$", output);
    }

    // Only the connection has a time limit. An event may come at any time.
    [Fact]
    public async Task A_watch_waits_for_its_event()
    {
        Assert.Equal((0, "[set] /a\nv\n", ""), await RunAsync("watch --recursive --after-index 4 /a", "", _ => Leaf));
        Assert.Equal(
            ["GET /v2/keys/a/_index?quorum=true&recursive=false&sorted=false ", "GET /v2/keys/a?recursive=true&wait=true&waitIndex=5 "],
            _asked);
    }

    [Fact]
    public async Task Each_request_can_be_printed_as_a_curl_command()
    {
        var (_, _, error) = await RunAsync("--debug set --ttl 5 /a v", "", _ => Leaf);

        Assert.Matches("^Cluster-Endpoints: http://127.0.0.1:[0-9]+/\ncURL Command: curl -X PUT http://127.0.0.1:[0-9]+/v2/keys/a -d \"ttl=5&value=v\"\n$", error);
    }

    [Fact]
    public async Task A_refusal_is_reported_with_its_exit_code() => Assert.Equal(
        (4, "", "Error:  100: Key not found (/a) [7]\n"),
        await RunAsync("get /a", "", context =>
        {
            context.Response.StatusCode = 404;
            return """{"errorCode":100,"message":"Key not found","cause":"/a","index":7}""";
        }));

    [Fact]
    public async Task A_directory_has_no_value() => Assert.Equal((1, "", "/: is a directory\n"), await RunAsync("get /", "", _ => Tree));

    // etcdctl sends the request to the endpoints that the cluster publishes, not to the given endpoint.
    [Fact]
    public async Task The_endpoints_of_the_cluster_are_used_unless_no_sync_is_set()
    {
        var result = await RunAsync(
            "get /a", "", context => context.Request.Path == "/v2/members"
                ? $$"""{"members":[{"id":"1","name":"m","peerURLs":[],"clientURLs":["http://{{context.Request.Host}}/published"]}]}"""
                : Leaf,
            isSynced: true);

        Assert.Equal((0, "v\n", ""), result);
        string[] sync = ["GET /v2/members ", "GET /published/version "];
        Assert.Equal([.. sync, "GET /published/v2/keys/a?quorum=false&recursive=false&sorted=false "], _asked);
    }

    private async Task<(int ExitCode, string Output, string Error)> RunAsync(
        string arguments, string input, Func<HttpContext, string> answer, bool isSynced = false, TimeProvider? time = null, string variables = "", Stream? bytes = null)
    {
        await using var server = await LoopbackServer.StartAsync(async context =>
        {
            using var form = new StreamReader(context.Request.Body);
            _asked.Enqueue($"{context.Request.Method} {context.Request.Path}{context.Request.QueryString} {await form.ReadToEndAsync()}");
            context.Response.Headers["X-Etcd-Index"] = "7";
            await context.Response.WriteAsync(answer(context));
        });
        string[] options = ["etcdctl", "--timeout", "1m", "--total-timeout", "1m", "--endpoints", server.Url.ToString(), .. isSynced ? (string[])[] : ["--no-sync"]];
        return await InvokeAsync([.. options, .. arguments.Split(' ')], input, time, variables, bytes);
    }

    private static async Task<(int ExitCode, string Output, string Error)> InvokeAsync(
        string[] commandLine, string input, TimeProvider? time = null, string variables = "", Stream? bytes = null)
    {
        using var output = new StringWriter { NewLine = "\n" };
        using var error = new StringWriter { NewLine = "\n" };
        using var typed = new MemoryStream(Encoding.UTF8.GetBytes(input));
        var context = new AppletContext
        {
            Out = output,
            Error = error,
            In = new StringReader(input),
            OpenBytes = () => (bytes ?? typed, Stream.Null),
            InvokedAs = "etcdctl",
            ExecutablePath = "",
            Environment = variables.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(variable => variable.Split('=')).ToImmutableDictionary(pair => pair[0], pair => pair[1]),
            Time = time ?? TimeProvider.System,
        };
        int exitCode = await Multicall.RunAsync(AppletTable.All, context, commandLine, CancellationToken.None);
        return (exitCode, output.ToString(), error.ToString());
    }

    /// <summary>Calls the test before each read.</summary>
    private sealed class SlowInput(byte[] bytes, Action before) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            before();
            return base.ReadAsync(buffer, cancellationToken);
        }
    }
}
