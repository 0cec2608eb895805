using System.CommandLine;
using Coreutil.Applets.Etcdctl3.Output;
using Coreutil.Core.Files;
using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Import;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Applets.Etcdctl3.Commands;

internal static class SnapshotCommand
{
    private const long MostExtraRevisions = 1L << 60;

    public static Command Create() => new("snapshot", "save, check and restore a backup")
    {
        new Verb("save", "FILE", "write the store of a member to a file", SaveAsync),
        new Verb("status", "FILE", "check a file, and print its hash, revision, keys and size", StatusAsync),
        new Verb("restore", "FILE", "make the data directory of one member of a new cluster", RestoreAsync)
        {
            Flag.Text("data-dir", "the new directory (default: NAME.etcd)"),
            Flag.Text("wal-dir", "a separate directory for the log"),
            Flag.Text("name", "the name of this member", "default"),
            Flag.Text("initial-advertise-peer-urls", "its URLs for other members", "http://localhost:2380"),
            Flag.Text("initial-cluster", "NAME=URL of all members (default: only this one)"),
            Flag.Text("initial-cluster-token", "the same word for all members", "etcd-cluster"),
            Flag.Number("bump-revision", "raise the revision by this much more than a billion"),
            Flag.Switch("mark-compacted", ""),
            Flag.Switch("skip-hash-check", "take a copy of upstream's member/snap/db, which has no checksum"),
            Flag.Number("initial-memory-map-size", ""),
        },
    };

    /// <summary>An earlier file of that name stays until the new one is complete and on the disk.</summary>
    private static async Task SaveAsync(Call call)
    {
        string path = call.Words[0];
        string? directory = path.Length == 0 ? null : Path.GetDirectoryName(Path.GetFullPath(path));
        if (Directory.Exists(path) || !Directory.Exists(directory) || directory == "/dev")
        {
            throw new Failure($"cannot save to {GoQuote.Quote(path)}: name a file in a directory that exists", Failure.Canceled);
        }

        string staged = $"{path}.{Random.Shared.Next():x8}.part";
        try
        {
            await ReceiveAsync(call, staged);
            SavedFile.Commit(staged, path);
        }
        catch (Exception failure) when (failure is RpcException or IOException or UnauthorizedAccessException)
        {
            throw new Failure($"no snapshot was saved at {path}: {failure.Reason()}", Failure.Canceled);
        }
        finally
        {
            File.Delete(staged);
        }

        RemoveAbandonedParts(directory, Path.GetFileName(path), call.Context.Time);
        call.Printer.Say($"Snapshot saved at {path}");
    }

    /// <summary>A killed save leaves its part behind. A running save has written to its own within the hour.</summary>
    private static void RemoveAbandonedParts(string directory, string name, TimeProvider time)
    {
        var abandonedBefore = time.GetUtcNow().AddHours(-1);
        try
        {
            foreach (var part in new DirectoryInfo(directory).GetFiles("*.????????.part", new EnumerationOptions()))
            {
                bool hasNumber = part.Name[^"01234567.part".Length..^".part".Length].All(char.IsAsciiHexDigitLower);
                bool isOwn = hasNumber && part.Name[..^".01234567.part".Length] == name;
                if (isOwn && part.LastWriteTimeUtc < abandonedBefore)
                {
                    part.Delete();
                }
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // The snapshot is saved, and a directory may allow nothing but that.
        }
    }

    private static async Task ReceiveAsync(Call call, string path)
    {
        const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        var client = await call.ClientAsync();
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = OwnerOnly };
        using var file = new FileStream(path, options);
        using var step = call.Context.Progress?.Begin(() => "Receiving the snapshot");
        await client.StreamAsync("Maintenance/Snapshot", new EmptyRequest(), SnapshotResponse.Parser, WriteAsync, call.Cancel);
        file.Flush(flushToDisk: true);

        Task<bool> WriteAsync(SnapshotResponse part)
        {
            file.Write(part.Blob.Span);
            return Task.FromResult(true);
        }
    }

    private static Task StatusAsync(Call call)
    {
        var (hash, revision, keys, bytes) = SavedFile.StatusOf(call.Words[0]);
        string[] row = [$"{hash:x}", $"{revision}", $"{keys}", TextForm.Size(bytes)];
        var table = new Table(["HASH", "REVISION", "TOTAL KEYS", "TOTAL SIZE"], [row]);
        Property[] figures = [new("hash", hash), new("revision", revision), new("totalKey", keys), new("totalSize", bytes)];
        string[] names = ["Hash", "Revision", "Keys", "Size"];
        var fields = names.Zip(figures, (name, figure) => FieldsForm.Line(name, figure.Value!));
        call.Printer.Print(new(table.Lines, fields, json => JsonForm.Write(json, figures)) { Table = table });
        return Task.CompletedTask;
    }

    private static Task RestoreAsync(Call call)
    {
        var given = call.Given;
        long extraRevisions = given.Number("bump-revision");
        if (extraRevisions is < 0 or > MostExtraRevisions)
        {
            throw Failure.BadArguments($"--bump-revision must be from 0 to {MostExtraRevisions}");
        }

        string name = given.Text("name");
        string[] urls = ConnectionFlags.Split(given.Text("initial-advertise-peer-urls"));
        var config = new EtcdConfig
        {
            Name = name,
            DataDirectory = given.Text("data-dir"),
            WalDirectory = given.Text("wal-dir"),
            InitialAdvertisePeerUrls = [.. urls.Select(PeerUrlOf)],
            InitialCluster = given.All("initial-cluster").LastOrDefault() ?? string.Join(',', urls.Select(url => $"{name}={url}")),
            InitialClusterToken = given.Text("initial-cluster-token"),
        };
        SnapshotRestore.Run(call.Words[0], config, extraRevisions, given.IsOn("skip-hash-check"), call.Context.Error.WriteLine);
        return call.Context.Error.WriteLineAsync($"Snapshot restored to {config.EffectiveDataDirectory}");
    }

    private static Uri PeerUrlOf(string text) => Uri.TryCreate(text, UriKind.Absolute, out var url)
        ? url
        : throw Failure.BadArguments($"--initial-advertise-peer-urls: {GoQuote.Quote(text)} is no URL");
}
