using Coreutil.Etcd.Client.Copying;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.Copying;

// A key is three signs: its name, its value and its lease. Only the lease 1 still lives.
public sealed class KeyDigestTests
{
    [Theory]
    [InlineData("av0 bv1 cv2", true)]
    [InlineData("av0 bv1", true)]
    [InlineData("bv1 cv2", false)]
    [InlineData("av0 cv2", false)]
    [InlineData("aw0 bv1", false)]
    [InlineData("xv0 bv1", false)]
    [InlineData("av0 bv0", false)]
    [InlineData("xv0 av0 bv1", false)]
    [InlineData("av0 bv1 xv3", false)]
    public void A_copy_may_lack_only_the_keys_of_ended_leases(string copy, bool matches) =>
        Assert.Equal(matches, DigestOf("av0 bv1 cv2").Matches(DigestOf(copy), liveLeases: [1]));

    private static KeyDigest DigestOf(string keys)
    {
        var digest = new KeyDigest(hasRevisions: false);
        foreach (string key in keys.Split(' '))
        {
            digest.Add(new() { Key = V3Client.Bytes(key[..1]), Value = V3Client.Bytes(key[1..2]), Lease = key[2] - '0' });
        }

        return digest;
    }
}
