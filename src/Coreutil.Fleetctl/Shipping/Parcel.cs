using System.Security.Cryptography;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>The bytes to upload for one file, for the archive of a directory, or for one layer of an image.</summary>
/// <param name="label">The path or the image, as the unit file has it.</param>
/// <param name="content">Null if the members have it, so that it was not kept.</param>
public sealed class Parcel(string label, string sum, FileStream? content) : IDisposable
{
    private const int MostNamed = 5;

    private const string ForMac = "built for macOS (Mach-O), so no machine can run it";

    public string Label => label;

    public FileStream Content => content ?? throw new UploadException("the members have lost a layer during this command: try it again");

    public string Sum => sum;

    public long Length { get; } = content?.Position ?? 0;

    public static Parcel OfFile(string label, string path, AppletContext context)
    {
        var kind = FileKinds.Of(path);
        if (kind is FileKind.Missing or FileKind.Hidden)
        {
            string specifiers = label.Contains('%', StringComparison.Ordinal) ? ", and has no specifiers" : "";
            throw new IOException($"{path}: {Permission.WhyNotFound(path)}. The path begins at the unit file's directory{specifiers}");
        }

        var file = kind == FileKind.Regular ? File.OpenRead(path) : throw new IOException($"{path} is neither a file nor a directory");
        if (file.Length > UploadLimits.Bytes)
        {
            file.Dispose();
            throw new IOException($"it exceeds the limit of {Resources.Size(UploadLimits.Bytes)}: fetch it from a URL");
        }

        Span<byte> header = stackalloc byte[MacFiles.HeaderBytes];
        int count = RandomAccess.Read(file.SafeFileHandle, header, fileOffset: 0);
        if (MacFiles.IsProgram(header[..count]))
        {
            context.Error.Note($"{label} is {ForMac}. Build it for Linux.");
        }

        return new(label, Convert.ToHexStringLower(SHA256.HashData(file)), file);
    }

    public static Parcel OfDirectory(string label, SourceTree tree, AppletContext context, CancellationToken cancel)
    {
        var absolute = tree.Entries.Where(entry => entry.Target is ['/', ..]).Select(entry => entry.Name);
        const string Decide = $"To ship one, add the line !NAME to {IgnoreRule.FileName}. The line NAME leaves it out silently.";
        Tell(context, $"left out of {label}", tree.Private, Decide);
        Tell(context, $"left out of {label}", tree.Special, "Sockets, pipes and devices cannot be shipped.");
        Tell(context, $"absolute links in {label}", [.. absolute], "Their targets must exist on each machine.");
        const string Respell = "git may have them composed, which gives another upload: deploy from a new clone on APFS. "
            + $"If that has them too, confirm them with !NAME in {IgnoreRule.FileName}.";
        Tell(context, $"decomposed names in {label}", tree.Decomposed, Respell);

        var packer = new Packer(tree, cancel);
        using var step = context.Progress?.Begin(() => Describe($"Packing {label}", packer.BytesRead, tree.Bytes));
        var parcel = OfWritten(label, packer.WriteTo, context);
        const string Rebuild = $"Build or install it for Linux, such as in a container, or name it in {IgnoreRule.FileName}.";
        Tell(context, $"this in {label} is {ForMac}", packer.MacPrograms, Rebuild);
        return parcel;
    }

    public static Parcel OfWritten(string label, Action<Stream> write, AppletContext context) => Create(label, context, archive =>
    {
        write(archive);
        archive.Position = 0;
        return SHA256.HashData(archive);
    });

    /// <summary>Hashes while it copies, so that the source works meanwhile.</summary>
    public static Parcel OfStream(string label, Stream source, AppletContext context) => Create(label, context, copy =>
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] buffer = new byte[64 * 1024];
        for (int count; (count = source.Read(buffer)) > 0;)
        {
            hash.AppendData(buffer, 0, count);
            copy.Write(buffer, 0, count);
        }

        return hash.GetCurrentHash();
    });

    /// <param name="fill">Returns the checksum, and leaves the file at its end.</param>
    private static Parcel Create(string label, AppletContext context, Func<Stream, byte[]> fill)
    {
        var archive = CreateTemporary(context);
        try
        {
            return new(label, Convert.ToHexStringLower(fill(archive)), archive);
        }
        catch (IOException failure) when (failure.Message.Contains(archive.Name, StringComparison.Ordinal))
        {
            archive.Dispose();
            throw CannotWrite(Path.GetDirectoryName(archive.Name), failure);
        }
        catch
        {
            archive.Dispose();
            throw;
        }
    }

    public static string Describe(string work, long done, long all) =>
        PlainText.Of($"{work}: {Resources.Size(done)} of {Resources.Size(all)}");

    public void Dispose() => content?.Dispose();

    private static void Tell(AppletContext context, string what, List<string> names, string advice)
    {
        if (names.Count > 0)
        {
            string more = names.Count > MostNamed ? $" and {names.Count - MostNamed} more" : "";
            context.Error.Note($"{what}: {string.Join(", ", names.Take(MostNamed))}{more}. {advice}");
        }
    }

    /// <summary>It avoids /tmp, which is often in memory.</summary>
    private static FileStream CreateTemporary(AppletContext context)
    {
        string usual = Directory.Exists("/var/tmp") ? "/var/tmp" : "/tmp";
        string directory = context.Variable("TMPDIR") is { Length: > 0 } chosen ? chosen : usual;
        try
        {
            return NamelessFile.Create(directory);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw CannotWrite(directory, failure);
        }
    }

    private static IOException CannotWrite(string? directory, Exception failure) =>
        new($"cannot write the archive to {directory} ({SystemError.TextOf(failure)}): name another place in TMPDIR", failure);
}
