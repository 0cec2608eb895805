using System.Text.Json;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>Carries out the plans of <see cref="ListedKeys"/>, and keeps the <see cref="KeyRecord"/> in step with them.</summary>
internal sealed class KeySetup(RootedPath files, RunProgram run, string workspace)
{
    private const string ThisProgram = "/proc/self/exe";

    private bool _takesOver;
    private bool _isReadable;

    public KeySet[] Recorded { get; private set; } = [];

    public string RecordPath => $"{workspace.TrimEnd('/')}/{KeyRecord.FileName}";

    /// <summary>Reads the record. After a failure, <see cref="ChangeAsync"/> only adds keys.</summary>
    public void Read()
    {
        var record = KeyRecord.Read(files.Resolve(RecordPath));
        (Recorded, _isReadable) = (record?.Sets ?? [], true);
        _takesOver = record?.TakesOver ?? HasRunBefore();
    }

    /// <summary>Replaces the sets of one user in the record. Once this returns, they are on the disk.</summary>
    public void Record(string user, KeySet[] sets)
    {
        KeySet[] all = [.. Recorded.Where(set => set.User != user), .. sets.Where(set => set.Keys.Length > 0)];
        all = [.. all.OrderBy(set => set.User, StringComparer.Ordinal)];
        byte[] content = KeyRecord.Encode(all, _takesOver);
        if (_isReadable && !content.AsSpan().SequenceEqual(KeyRecord.Encode(Recorded, _takesOver)))
        {
            var directory = Directory.CreateDirectory(files.Resolve(workspace));
            AtomicFile.Write(files.Of(RecordPath), content);
            Durable.SyncNames(directory.Parent?.FullName ?? "/");
            Recorded = all;
        }
    }

    public async Task ChangeAsync(KeyPlan plan, CancellationToken cancel)
    {
        string change = JsonSerializer.Serialize(plan.Change with { TakesOver = _takesOver }, KeyJson.Default.KeyChange);
        if (await run(ThisProgram, [AuthorizedKeys.Applet, files.Resolve("/"), plan.User], change, cancel) != 0)
        {
            throw new CloudInitException("the keys were not changed");
        }
    }

    /// <summary>Releases up to 0.7.0 kept no record. The addresses in /etc/environment are the only trace of their runs.</summary>
    private bool HasRunBefore()
    {
        string path = files.Resolve("/etc/environment");
        return FileKinds.Of(path) == FileKind.Regular && VariableLines.Get(VariableLines.Read(path), "COREOS_PRIVATE_IPV4") is not null;
    }
}
