namespace Coreutil.Fleet.Uploads;

/// <summary>The files that the members of a cluster keep, by their SHA-256. A refusal is an <see cref="UploadException"/>.</summary>
public interface IFilesApi
{
    /// <summary>Completes when one member has the file on its disk.</summary>
    Task UploadAsync(string sum, Stream content, long length, CancellationToken cancel);

    /// <summary>Returns true when a majority of the members has the file on disk, and false if it must be uploaded.</summary>
    Task<bool> ReplicateAsync(string sum, CancellationToken cancel);
}
