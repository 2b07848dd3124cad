//! f32 vectors, their 8-bit quantized form, and distance functions.
//!
//! Distances are squared Euclidean. For cosine similarity, vectors are normalized first. The summation order
//! is fixed, so results are identical on every CPU.

use std::sync::Arc;

use super::VectorOptions;
use crate::Value;
use crate::schema::Similarity;
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::prefetch::prefetch;
use crate::value::float_list::same_bits;

/// A quantized distance is used if it is at least this many times its error bound.
const DISTANCE_PER_ERROR_MIN: f64 = 8.0;
/// Up to this many products of two bytes can be added in 32 bits.
const PRODUCTS_MAX: usize = 1 << 16;
/// The number of independent accumulators, which enables autovectorization.
const LANES: usize = 16;
/// Adding this rounds a small float to an integer in the low bits. Unlike a cast, it vectorizes.
const ROUNDING: f64 = (3_u64 << 51) as f64;

/// A nonempty vector of finite numbers.
#[derive(Clone, Debug)]
pub struct Vector {
    numbers: Arc<[f32]>,
    /// The squared norm.
    norm_sq: f64,
}

impl PartialEq for Vector {
    fn eq(&self, other: &Self) -> bool {
        self.shares_with(other) || same_bits(&self.numbers, &other.numbers)
    }
}

impl Vector {
    /// Rounds the numbers of a list or VECTOR to 32 bits. Returns None if the value is neither, is empty, or contains
    /// anything but numbers that are finite in 32 bits.
    pub fn from_value(value: &Value) -> Option<Self> {
        if let Value::Vector(vector) = value {
            return Self::new(vector.floats().map(|number| number as f32).collect());
        }
        let Value::List(items) = value else { return None };
        let number = |item: &Value| match item {
            Value::Integer(integer) => *integer as f32,
            Value::Float(float) => *float as f32,
            _ => f32::NAN,
        };
        Self::new(items.iter().map(number).collect())
    }

    pub(super) fn new(numbers: Arc<[f32]>) -> Option<Self> {
        let norm_sq = sum(&numbers, &numbers, |x, y| x * y);
        (norm_sq.is_finite() && !numbers.is_empty()).then_some(Vector { numbers, norm_sq })
    }

    pub fn numbers(&self) -> &[f32] {
        &self.numbers
    }

    pub(super) fn allocation(&self) -> &Arc<[f32]> {
        &self.numbers
    }

    pub(super) fn shares_with(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.numbers, &other.numbers)
    }

    /// Returns an equal vector in new memory.
    pub(super) fn copy(&self) -> Self {
        Vector { numbers: self.numbers().into(), norm_sq: self.norm_sq }
    }

    /// Returns false for a vector of zeros under the cosine similarity, because it has no direction.
    pub(super) fn is_comparable(&self, similarity: Similarity) -> bool {
        similarity == Similarity::Euclidean || self.norm_sq > 0.0
    }

    pub(super) fn distance(&self, other: &Vector, similarity: Similarity) -> f64 {
        match similarity {
            Similarity::Euclidean => sum(&self.numbers, &other.numbers, |x, y| (x - y) * (x - y)),
            Similarity::Cosine => {
                let product = sum(&self.numbers, &other.numbers, |x, y| x * y);
                (2.0 - 2.0 * product / (self.norm_sq * other.norm_sq).sqrt()).clamp(0.0, 4.0)
            }
        }
    }
}

/// A vector and its 8-bit quantized copy, which needs a quarter of the memory bandwidth.
#[derive(Clone)]
#[repr(align(64))]
pub(super) struct Quantized {
    pub(super) vector: Vector,
    bytes: Arc<[i8]>,
    /// The quantization step.
    scale: f64,
    /// The squared norm of the quantized copy.
    norm_sq: f64,
    /// The Euclidean distance between the vector and the copy.
    error: f64,
}

impl Quantized {
    pub(super) fn new(vector: &Vector, VectorOptions { similarity, tuning }: VectorOptions) -> Self {
        if !tuning.is_quantized {
            // With an infinite error, every distance is computed exactly.
            return Quantized {
                vector: vector.clone(),
                bytes: Arc::default(),
                scale: 0.0,
                norm_sq: 0.0,
                error: f64::INFINITY,
            };
        }
        // The bits of positive floats sort like their values, and the compiler can vectorize integer
        // comparisons.
        let numbers = &vector.numbers;
        let largest = f32::from_bits(
            numbers.iter().fold(f32::MIN_POSITIVE.to_bits(), |max, x| max.max(x.abs().to_bits())),
        );
        let (step, factor) = (f64::from(largest) / 127.0, 127.0 / f64::from(largest));
        let bytes: Arc<[i8]> =
            numbers.iter().map(|x| (f64::from(*x) * factor + ROUNDING).to_bits() as i8).collect();
        let residual = sum(numbers, numbers, |x, _| (x - (x * factor + ROUNDING - ROUNDING) * step).powi(2));
        let inverse_norm = if similarity == Similarity::Cosine { vector.norm_sq.sqrt().recip() } else { 1.0 };
        let scale = step * inverse_norm;
        let norm_sq = scale * scale * dot_product(&bytes, &bytes);
        // The second term covers the rounding errors of `distance` itself.
        let error = residual.sqrt() * inverse_norm + norm_sq.sqrt() * 1e-7;
        Quantized { vector: vector.clone(), bytes, scale, norm_sq, error }
    }

    /// Returns the approximate distance, or the exact one if the vectors are too close to resolve when
    /// quantized.
    #[inline]
    pub(super) fn distance(&self, other: &Quantized, similarity: Similarity) -> f64 {
        let product = self.scale * other.scale * dot_product(&self.bytes, &other.bytes);
        let distance = self.norm_sq + other.norm_sq - 2.0 * product;
        if distance > (DISTANCE_PER_ERROR_MIN * (self.error + other.error)).powi(2) {
            distance
        } else {
            self.vector.distance(&other.vector, similarity)
        }
    }

    #[inline]
    pub(super) fn prefetch_bytes(&self) {
        prefetch(&*self.bytes);
    }
}

/// Sums `term` over all coordinate pairs in f64, where finite inputs cannot overflow.
fn sum(a: &[f32], b: &[f32], term: impl Fn(f64, f64) -> f64) -> f64 {
    with_simd(
        #[inline(always)]
        || {
            let ((a, a_rest), (b, b_rest)) = (a.as_chunks::<LANES>(), b.as_chunks::<LANES>());
            let mut sums = [0.0; LANES];
            for (a, b) in a.iter().zip(b) {
                for lane in 0..LANES {
                    sums[lane] += term(f64::from(a[lane]), f64::from(b[lane]));
                }
            }
            let rest = a_rest.iter().zip(b_rest).map(|(x, y)| term(f64::from(*x), f64::from(*y)));
            sums.iter().sum::<f64>() + rest.sum::<f64>()
        },
    )
}

/// Returns the dot product of two lists of the same length. No byte may be -128.
#[inline]
fn dot_product(a: &[i8], b: &[i8]) -> f64 {
    #[cfg(target_arch = "x86_64")]
    if a.len() <= PRODUCTS_MAX && is_x86_feature_detected!("avx2") {
        // SAFETY: The function only requires AVX2, which the processor has just reported.
        return unsafe { dot_product_avx2(a, b) };
    }
    dot_product_portable(a, b)
}

#[inline]
fn dot_product_portable(a: &[i8], b: &[i8]) -> f64 {
    let part = |a: &[i8], b: &[i8]| a.iter().zip(b).map(|(x, y)| i32::from(*x) * i32::from(*y)).sum::<i32>();
    a.chunks(PRODUCTS_MAX).zip(b.chunks(PRODUCTS_MAX)).map(|(a, b)| f64::from(part(a, b))).sum()
}

/// Multiplies 32 bytes at a time, versus 8 with autovectorization.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn dot_product_avx2(a: &[i8], b: &[i8]) -> f64 {
    use std::arch::x86_64::*;
    let ((a, a_rest), (b, b_rest)) = (a.as_chunks::<32>(), b.as_chunks::<32>());
    let mut sums = _mm256_setzero_si256();
    for (a, b) in a.iter().zip(b) {
        // SAFETY: Both arrays have the 32 bytes that are loaded, and the instruction needs no alignment.
        let (a, b) =
            unsafe { (_mm256_loadu_si256(a.as_ptr().cast()), _mm256_loadu_si256(b.as_ptr().cast())) };
        // The multiplication takes its first operand as unsigned, so the signs of `a` are moved to `b`.
        let pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(a), _mm256_sign_epi8(b, a));
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
    }
    // SAFETY: Both types have 32 bytes, and any bits are valid integers.
    let sums = unsafe { std::mem::transmute::<__m256i, [i32; 8]>(sums) };
    f64::from(sums.iter().sum::<i32>()) + dot_product_portable(a_rest, b_rest)
}

/// Runs a version of `work` that is compiled for AVX2, if the processor has these instructions.
#[inline(always)]
fn with_simd(work: impl FnOnce() -> f64) -> f64 {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") {
        #[target_feature(enable = "avx2")]
        fn run(work: impl FnOnce() -> f64) -> f64 {
            work()
        }
        // SAFETY: `run` only requires AVX2, which the processor has just reported.
        return unsafe { run(work) };
    }
    work()
}

impl HeapSize for Vector {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.numbers.heap_bytes(seen)
    }
}

impl HeapSize for Quantized {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.vector.heap_bytes(seen) + self.bytes.heap_bytes(seen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn products_of_bytes_are_exact_for_every_length() {
        for len in [1, 31, 32, 33, 384, PRODUCTS_MAX, 3 * PRODUCTS_MAX] {
            let bytes =
                |step: usize| (0..len).map(|i| ((i * step % 255) as i32 - 127) as i8).collect::<Vec<_>>();
            for (a, b) in [(bytes(7), bytes(101)), (bytes(0), bytes(0))] {
                let expected: f64 = a.iter().zip(&b).map(|(x, y)| f64::from(*x) * f64::from(*y)).sum();
                assert_eq!((dot_product(&a, &b), dot_product_portable(&a, &b)), (expected, expected));
            }
        }
    }
}
