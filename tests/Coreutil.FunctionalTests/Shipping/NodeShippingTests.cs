namespace Coreutil.FunctionalTests.Shipping;

/// <summary>The rules of docs/reference/fetch.md, with <c>coreutil node</c>.</summary>
public sealed class NodeShippingTests
{
    private const string Deploy = "deploy --wait 0s project";

    [Fact]
    public async Task A_directory_is_uploaded_once_and_outlasts_a_rollback_and_a_restore()
    {
        await using var site = new ShippingSite();
        await site.StartAsync("a");
        await site.WriteProjectAsync("v1");
        await site.ShellAsync("on a deploy --dry-run project; [ ! -e a/uploads ]");
        await site.ShellAsync("""grep '"format": *1' $(coreutil node backup --data-dir a saved)/backup.json""");

        Assert.StartsWith("Uploaded ./app (", await site.ShellAsync($"on a {Deploy}"), StringComparison.Ordinal);
        Assert.Equal("web\n", await site.ShellAsync("tar -tzf a/uploads/*"));
        Assert.StartsWith("Nothing to do", await site.ShellAsync($"touch project/app/web; on a {Deploy}"), StringComparison.Ordinal);

        await site.WriteProjectAsync("v2");
        await site.ShellAsync($"on a {Deploy}");
        await site.UntilAsync("grep v2 version");
        await site.ShellAsync("rm -r project; on a rollback --wait 0s; coreutil node backup --data-dir a saved");

        string warning = await site.ShellAsync("rm a/uploads/*; cp -a saved later; coreutil node backup --data-dir a --keep 1 later");
        Assert.Contains("warning: the backup lacks the upload", warning, StringComparison.Ordinal);
        Assert.Equal(3, Directory.GetDirectories(site["later"]).Length);

        await site.StopAsync("a");
        await site.ShellAsync($"rm version; coreutil node restore {site.OptionsOf("b")} saved");
        await site.StartAsync("b");
        await site.UntilAsync("grep v1 version");
        await site.RefuseAsync("on b rollback", "deploy that version from its directory");
    }

    [Fact]
    public async Task Each_command_that_takes_a_unit_file_ships_its_paths()
    {
        await using var site = new ShippingSite();
        await site.StartAsync("a");
        await site.WriteProjectAsync("v1");
        await site.ShellAsync("coreutil unitctl verify project/web.service");
        await site.ShellAsync("mv project/web{,@}.service; ln -s project/web@.service web@a.service; on a start web@a");
        await site.UntilAsync("grep v1 version");
        Assert.DoesNotContain("differs", await site.ShellAsync("on a start web@a"), StringComparison.Ordinal);

        await site.WriteProjectAsync("v2");
        await site.ShellAsync("on a start web@a |& grep differs; on a scale --dry-run project/web@ 1");
        Assert.Single(Directory.GetFiles(site["a/uploads"]));
        await site.ShellAsync("on a scale project/web@ 1");
        await site.UntilAsync("grep v2 version");

        await site.WriteProjectAsync("v3");
        await site.ShellAsync("sed 's|[.]/app|./@DIR@/app|' project/web.service >api.service");
        await site.ShellAsync("on a deploy --wait 0s --app shop --set DIR=project api.service");
        await site.UntilAsync("grep v3 version");

        await site.ShellAsync("""
            printf '#!/bin/sh\necho migrated\n' >job
            printf '[Service]\nExecStart=${FETCH_DIRECTORY}/job\n[X-Fleet]\nFetch=./job\n' >job.service
            on a run job.service | grep migrated
            """);
        await site.RefuseAsync(
            $"sed -i 's|[.]/job|cluster:job sha256:{new string('0', 64)}|' job.service; on a submit job.service", "never uploaded");
    }

    [Fact]
    public async Task A_deployment_needs_a_majority_and_a_worker_gets_only_its_own_files()
    {
        await using var site = new ShippingSite();
        await using var disk = await SmallDisk.MountAsync(site["b/uploads"], "130m");
        await site.StartAsync("a");
        await site.WriteProjectAsync("v1", "MachineMetadata=name=a");
        await site.ShellAsync($"on a {Deploy}");
        string first = Path.GetFileName(Assert.Single(Directory.GetFiles(site["a/uploads"])));
        await site.JoinAsync("b", "a");
        await site.JoinAsync("w", "a", "--worker");
        await site.UntilAsync("diff -r a/uploads b/uploads");

        disk.FillUp();
        await site.WriteProjectAsync("v2", "MachineMetadata=name=w");
        await site.ShellAsync("head -c 1M /dev/urandom >project/app/data");
        await site.RefuseAsync($"on b {Deploy}", $"the disk of {site["b/uploads"]} is too full");
        await site.RefuseAsync($"on a {Deploy}", $"the disk of {site["b/uploads"]} is too full");
        await site.RefuseAsync($"on w {Deploy}", "run the command on a member");
        await site.ShellAsync($"on a cat web | grep {first}");

        disk.MakeRoom();
        Assert.DoesNotContain("Uploaded", await site.ShellAsync($"on a {Deploy}"), StringComparison.Ordinal);
        await site.UntilAsync("grep v2 version");
        string asWorker = $"curl -sk --noproxy '*' --fail-with-body --cert w/cluster/member.pem {site.ApiOf("a")}/x-files/{first}";
        await site.RefuseAsync(asWorker, "a worker gets only the files of its own units");
        await site.RefuseAsync($"{asWorker} -T a/uploads/{first}", "a worker may not change the cluster");

        // The client is killed in the middle of an upload.
        await site.ShellAsync($$"""
            sum=$(sha256sum <project/app/data | cut -c-64)
            curl -s --limit-rate 10k --unix-socket a/fleet.sock -T project/app/data http://localhost/fleet/v1/x-files/$sum &
            until ls a/uploads/*.part; do sleep 0.1; done
            kill $!
            """);
        await site.UntilAsync("diff -r a/uploads b/uploads");

        // The member that leaves has the last copy.
        await site.ShellAsync("rm a/uploads/*; coreutil node remove --data-dir a $(cat b/machine-id)");
        await site.ShellAsync("tar -xzOf a/uploads/* web | grep v2");
    }

    [Fact]
    public async Task A_fleet_without_members_and_a_read_only_listener_refuse_with_the_cause()
    {
        await using var site = new ShippingSite();
        var (store, url) = await Daemon.StartEtcdAsync(site["etcd"]);
        await using var etcd = store;
        await using var unitd = await Daemon.StartAsync(
            Published.Binary, ["unitd", "--state-dir", site["a/unitd"]], () => Task.FromResult(File.Exists(site["a/unitd/unitd.sock"])));
        string open = $"http://127.0.0.1:{FreePorts.Next()}";
        string[] arguments =
        [
            "fleetd", "--config=/dev/null", $"--etcd-servers={url}", $"--state-dir={site["a"]}", "--unit-manager=embedded",
            $"--listen=unix://{site["a/fleet.sock"]},{open}?readonly=true", $"--docker-endpoint=unix://{site["none"]}",
            $"--credentials-dir={site["credentials"]}", $"--fetch-dir={site["fetched"]}", "--machine-id=a", "--public-ip=127.0.0.1",
        ];
        await using var fleetd = await Daemon.StartAsync(Published.Binary, arguments, () => Daemon.SucceedsAsync($"{open}/fleet/v1/units"));
        await site.WriteProjectAsync("v1");

        await site.RefuseAsync($"on a {Deploy}", "write Fetch=URL sha256:SUM");
        await site.RefuseAsync($"coreutil fleetctl --driver=etcd --endpoint {url} submit project/web.service", "leave out --driver=etcd");
        await site.RefuseAsync($"curl -s --noproxy '*' --fail-with-body {open}/fleet/v1/x-files/{new string('0', 64)}", "is read-only");
        Assert.Equal("", await site.ShellAsync("on a list-unit-files --no-legend"));
    }
}
